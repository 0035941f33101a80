// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart.report;

import anabranch.training.evaluation.Evaluation;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** The figure by which models of a data set are judged, as people read it. */
public enum Score {
  /** Share of samples that are classified rightly. */
  ACCURACY("accuracy") {
    @Override
    public String text(double value) {
      return String.format(Locale.ROOT, "%.2f %%", 100 * value);
    }
  },
  /** Area under the ROC curve. */
  AUC("AUC") {
    @Override
    public String text(double value) {
      return String.format(Locale.ROOT, "%.4f", value);
    }
  };

  /** Of the loss, the last of the figures. */
  private static final String LOSS = "loss";

  private final String label;

  Score(String label) {
    this.label = label;
  }

  /** Its name. */
  public String label() {
    return label;
  }

  /**
   * @param value in [0, 1]
   */
  public abstract String text(double value);

  /** Names of the {@link #figures}: this one first. */
  public List<String> names() {
    return this == AUC ? List.of(AUC.label, ACCURACY.label, LOSS) : List.of(ACCURACY.label, LOSS);
  }

  /** What people see of an evaluation; as many dashes when there is none. */
  public List<String> figures(Optional<Evaluation> evaluation) {
    if (evaluation.isEmpty()) {
      return names().stream().map(name -> "-").toList();
    }
    Evaluation measured = evaluation.get();
    String accuracy = ACCURACY.text(measured.accuracy());
    String loss = String.format(Locale.ROOT, "%.4f", measured.loss());
    return this == AUC
        ? List.of(AUC.text(measured.score()), accuracy, loss)
        : List.of(accuracy, loss);
  }
}
