// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.message.MethodTerms;
import anabranch.udf.round.method.FedAvg;
import anabranch.udf.round.method.TrainingMethod;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;

/** Finds keys that differ from what {@code training.method} takes. */
final class MethodValidation {

  private MethodValidation() {}

  /** Each {@code key=value}. */
  static List<String> required(TrainingMethod method) {
    List<String> keys = new ArrayList<>(method.requires());
    if (!(method instanceof FedAvg)) {
      keys.addAll(List.of("schedule.blocks=whole", "noise.by=none"));
    }
    if (method.continuity() != TrainingMethod.Continuity.NONE) {
      keys.addAll(
          List.of(
              "round.trigger=synchronous",
              "cohort.over-selection=1",
              "encoding.reference=delta",
              "aggregation.rule=weighted-mean",
              "aggregation.clipping=none",
              "aggregation.selection=all"));
    }
    if (method.continuity() == TrainingMethod.Continuity.SUMMED) {
      keys.addAll(
          List.of(
              "encoding.index=dense", "encoding.transform=none", "encoding.error-feedback=false"));
    }
    return keys;
  }

  static void find(ConfigValues values, BiConsumer<ConfigKey<?>, String> report) {
    if (!values.has(ConfigKeys.all().toArray(ConfigKey<?>[]::new))) {
      return;
    }
    TrainingMethod method = values.get(ClientKeys.TRAINING_METHOD);
    String clash =
        "does not go with training.method %s: ".formatted(values.text(ClientKeys.TRAINING_METHOD));
    for (String setting : required(method)) {
      String[] parts = setting.split("=", 2);
      ConfigKey<?> key =
          ConfigKeys.all().stream()
              .filter(each -> each.path().equals(parts[0]))
              .findFirst()
              .orElseThrow();
      if (!key.type().parse(parts[1]).equals(values.get(key))) {
        report.accept(key, clash + "it takes " + parts[1]);
      }
    }
    if (values.get(ClientKeys.TRAINING_EXTRA).containsKey(MethodTerms.KEY)) {
      report.accept(ClientKeys.TRAINING_EXTRA, "has the name of the key " + MethodTerms.KEY);
    }
    if (method instanceof FedAvg) {
      return;
    }
    if (values.get(PrivacyKeys.KIND).hides()) {
      report.accept(PrivacyKeys.KIND, clash + "what a client keeps would show in later sums");
    }
    if (values.get(RoundKeys.COHORT_SAMPLING).firstInnovation() != null) {
      report.accept(RoundKeys.COHORT_SAMPLING, clash + "it is a method of its own");
    }
  }
}
