// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Warns of a {@code stop.metric} that would select the worst version. The rule itself cannot learn
 * more names, because checkpoints store the best value with the sign that the name implied.
 */
final class StopMetricWarning {

  private static final Set<String> LOWER_IS_BETTER =
      Set.of(
          "brier",
          "cer",
          "distance",
          "ece",
          "eer",
          "entropy",
          "err",
          "error",
          "errors",
          "fid",
          "fnr",
          "fpr",
          "hausdorff",
          "mae",
          "mape",
          "mse",
          "msle",
          "nll",
          "nrmse",
          "perplexity",
          "ppl",
          "rmse",
          "rmsle",
          "smape",
          "wer");
  private static final Pattern BETWEEN_WORDS = Pattern.compile("[^A-Za-z]+|(?<=[a-z])(?=[A-Z])");

  private StopMetricWarning() {}

  static Optional<String> of(String metric) {
    boolean misleading =
        !metric.toLowerCase(Locale.ROOT).contains("loss")
            && BETWEEN_WORDS
                .splitAsStream(metric)
                .anyMatch(word -> LOWER_IS_BETTER.contains(word.toLowerCase(Locale.ROOT)));
    return misleading
        ? Optional.of(
            ("stop.metric: the highest '%s' counts as best. If lower is better, set"
                    + " stop.direction to minimize")
                .formatted(metric))
        : Optional.empty();
  }
}
