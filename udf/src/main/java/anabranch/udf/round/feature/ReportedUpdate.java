// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.round.update.Submission;
import anabranch.udf.round.weighting.UpdateWeighting;
import java.util.Collections;
import java.util.Locale;
import java.util.Map;
import java.util.function.Consumer;

/**
 * Presents an update to a weighting.
 *
 * @param training the settings of the round's plan
 * @param notice tells the site and the operator that the reported steps were not used
 */
record ReportedUpdate(
    Submission update, TrainingSettings training, long maxSteps, Consumer<String> notice)
    implements UpdateWeighting.Update {

  @Override
  public long weight() {
    return update.weight();
  }

  @Override
  public long staleness() {
    return update.staleness();
  }

  @Override
  public double norm() {
    return update.norm();
  }

  @Override
  public double steps() {
    double steps = update.metrics().getOrDefault(UpdateWeighting.STEPS, 0.0);
    if (!(steps >= 1)) {
      steps = Math.min(plannedSteps(), maxSteps);
      notice.accept(
          String.format(
              Locale.ROOT,
              "aggregation.weighting assumed the plan's %.0f steps, because the metric '%s' is missing or below 1",
              steps,
              UpdateWeighting.STEPS));
    } else if (steps > maxSteps) {
      steps = maxSteps;
      notice.accept("reported steps capped at %d by aggregation.max-steps".formatted(maxSteps));
    }
    return steps;
  }

  /** In floating point, because the sample count comes from the client and may be huge. */
  private double plannedSteps() {
    return training.steps() > 0
        ? training.steps()
        : Math.max(
            1, training.epochs() * Math.ceil((double) update.samples() / training.batchSize()));
  }

  @Override
  public Map<String, Double> metrics() {
    return Collections.unmodifiableMap(update.metrics());
  }
}
