// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.server.runs.store.RunDefinition;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/** Says which masked training runs show each site's row count, and so need the sites' consent. */
final class RowCounts {
  private static final long NO_CAP = 1_000_000_000_000L;

  /** Without one of these keys, stored bits are a default of release 0.5 that no longer applies. */
  private static final Set<String> SINGLE_WORDS =
      Set.of(
          "protection.bits",
          "privacy.preset",
          "encoding.preset",
          "encoding.index",
          "training.method");

  private RowCounts() {}

  /**
   * Returns the configuration key that needs the single counts, or null if their total suffices.
   */
  static String neededBy(RunDefinition run) {
    if (!run.task().equals(RunDefinition.TRAINING) || !run.hasMasks()) {
      return null;
    }
    Map<String, String> keys = run.effective();
    String noise = keys.getOrDefault("noise.by", "none");
    long cap = Long.parseLong(keys.getOrDefault("round.max-samples", "" + NO_CAP));
    boolean weighs = cap > 1 && !Set.of("clients", "job").contains(noise);
    return Stream.of(
            // The job's privacy account depends on the share of a site's rows that is in a batch.
            Map.entry("noise.by", noise.equals("training")),
            Map.entry(
                "cohort.sampling",
                keys.getOrDefault("cohort.sampling", "").startsWith("by-samples")),
            Map.entry(
                "cohort.min-samples", !keys.getOrDefault("cohort.min-samples", "1").equals("1")),
            Map.entry("round.max-samples", weighs && cap < NO_CAP),
            Map.entry(
                "round.max-weight-ratio",
                weighs && !keys.getOrDefault("round.max-weight-ratio", "none").equals("none")),
            // Sites of release 0.5 may take part in these runs, and cannot add to a pooled count.
            Map.entry(
                "protection.bits",
                weighs
                    && !keys.getOrDefault("protection.bits", "none").equals("none")
                    && run.settings().keySet().stream().anyMatch(SINGLE_WORDS::contains)
                    && !keys.getOrDefault("encoding.preset", "").startsWith("shared-")),
            // The totals of rounds with different sites would give the single counts.
            Map.entry(
                "round.quorum",
                weighs && Integer.parseInt(keys.get("round.quorum")) < run.sites().size()))
        .filter(Map.Entry::getValue)
        .map(Map.Entry::getKey)
        .findFirst()
        .orElse(null);
  }
}
