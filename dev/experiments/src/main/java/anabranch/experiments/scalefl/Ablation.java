// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.experiments.Cell;
import anabranch.experiments.Comparison;
import anabranch.experiments.Page;
import anabranch.experiments.Runs;
import java.util.List;

/** What each part of SCALEFL adds to its accuracy, over however many seeds have run. */
final class Ablation {

  private record Part(String name, Method without, String setting) {}

  private static final List<Part> PARTS =
      List.of(
          new Part("Curriculum Mentor", Method.ABLATION_MENTOR_OFF, "λ = γ = 0"),
          new Part("Round-robin growth", Method.ABLATION_NO_GROWTH, "`schedule.blocks: freeze`"),
          new Part("Tails", Method.ABLATION_NO_TAIL, "`tail=false`"));

  private Ablation() {}

  static void write(Page page, Runs<ScaleflSettings> runs, String partition) {
    page.line(
        """
        ## Ablation

        What each part adds to the accuracy of `scalefl`, after equal rounds on `%s`.
        """,
        partition);
    page.header("Part", "Without it", "Seeds", "Gain in points", "Reading");
    for (Part part : PARTS) {
      List<Double> gains =
          runs.differences(Method.SCALEFL.label(), part.without().label(), partition);
      if (!gains.isEmpty()) {
        Comparison gain = new Comparison(gains);
        page.line(
            "| %s | %s | %d | %s | %s |",
            part.name(), part.setting(), gain.pairs(), Page.bounded(gains), reading(gain));
      }
    }
    page.space();
  }

  static String reading(Comparison gain) {
    if (gain.pairs() < 2) {
      return "Too few seeds";
    }
    String effect =
        gain.lowerBound() > 0 ? "Helps" : gain.upperBound() < 0 ? "Hurts" : "No effect shown";
    return gain.pairs() < Cell.CLAIM_SEEDS.size()
        ? effect + ", with too few seeds for a claim"
        : effect;
  }
}
