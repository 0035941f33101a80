// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static anabranch.job.config.ClientKeys.TRAINING_ADAPTATION;
import static anabranch.job.config.ClientKeys.TRAINING_BATCH_SIZE;
import static anabranch.job.config.EncodingKeys.ENCODING_ERROR_FEEDBACK;
import static anabranch.job.config.EncodingKeys.ENCODING_PRESET;
import static anabranch.job.config.FederationKeys.KAFKA_PROPERTIES;
import static anabranch.job.config.OperationKeys.REPORT_SIMILARITY;
import static anabranch.job.config.RoundKeys.AGGREGATION_RULE;
import static anabranch.job.config.RoundKeys.AGGREGATION_SELECTION;
import static anabranch.job.config.RoundKeys.COHORT_MIN_AVAILABLE;
import static anabranch.job.config.RoundKeys.COHORT_SAMPLING;
import static anabranch.job.config.RoundKeys.COHORT_SIZE;
import static anabranch.job.config.RoundKeys.ROUND_QUORUM;
import static anabranch.job.config.RoundKeys.ROUND_RETRY_BACKOFF;
import static anabranch.job.config.RoundKeys.ROUND_RETRY_MAX_BACKOFF;
import static anabranch.job.config.RoundKeys.ROUND_STALENESS_DISCOUNT;
import static anabranch.job.config.RoundKeys.ROUND_STALENESS_NORMALIZED;
import static anabranch.job.config.RoundKeys.ROUND_TRIGGER;
import static anabranch.job.config.ScheduleKeys.CURRICULUM_ADAPTIVE_MEMORY;
import static anabranch.job.config.ScheduleKeys.CURRICULUM_ADAPTIVE_STEP;
import static anabranch.job.config.ScheduleKeys.CURRICULUM_ADAPTIVE_TOLERANCE;
import static anabranch.job.config.ScheduleKeys.CURRICULUM_GAMMA_FROM;
import static anabranch.job.config.ScheduleKeys.CURRICULUM_GAMMA_TO;
import static anabranch.job.config.ScheduleKeys.CURRICULUM_KIND;
import static anabranch.job.config.ScheduleKeys.CURRICULUM_LAMBDA_FROM;
import static anabranch.job.config.ScheduleKeys.CURRICULUM_LAMBDA_TO;
import static anabranch.job.config.ScheduleKeys.CURRICULUM_ROUNDS;
import static anabranch.job.config.ScheduleKeys.CURRICULUM_TIME_WEIGHT;
import static anabranch.job.config.ScheduleKeys.SCHEDULE_BLOCKS;
import static anabranch.job.config.ScheduleKeys.SCHEDULE_FREEZE_CHANGE;
import static anabranch.job.config.ScheduleKeys.SCHEDULE_FREEZE_EVALUATIONS;
import static anabranch.job.config.ScheduleKeys.SCHEDULE_FREEZE_LEVEL;
import static anabranch.job.config.ScheduleKeys.SCHEDULE_FREEZE_ROUNDS;
import static anabranch.job.config.ScheduleKeys.SCHEDULE_FREEZE_WINDOW;
import static anabranch.job.config.ScheduleKeys.SCHEDULE_ROUNDS_PER_BLOCK;

import anabranch.job.config.ScheduleKeys.CurriculumKind;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.Transformation.Transform;
import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.round.trigger.RoundTrigger;
import anabranch.udf.stage.StageSchedule;
import java.util.List;
import java.util.Set;

/** Finds values that are allowed each for itself but not together. */
final class ConfigValidation {

  /** What Anabranch sets itself, because exactly-once rests on it or another key says it. */
  private static final Set<String> OWN_KAFKA_PROPERTIES =
      Set.of(
          "auto.offset.reset",
          "bootstrap.servers",
          "enable.auto.commit",
          "enable.idempotence",
          "group.id",
          "isolation.level",
          "key.deserializer",
          "key.serializer",
          "transactional.id",
          "value.deserializer",
          "value.serializer");

  /** Their products take n·(n + 1)/2 numbers of 8 bytes in a record of 900,000. */
  private static final int MOST_COMPARED = 400;

  private static final List<ConfigKey<?>> OF_THE_FREEZE =
      List.of(
          SCHEDULE_FREEZE_WINDOW,
          SCHEDULE_FREEZE_EVALUATIONS,
          SCHEDULE_FREEZE_CHANGE,
          SCHEDULE_FREEZE_LEVEL,
          SCHEDULE_FREEZE_ROUNDS);
  private static final List<ConfigKey<?>> OF_OLD_UPDATES =
      List.of(ROUND_STALENESS_DISCOUNT, ROUND_STALENESS_NORMALIZED);
  private static final List<ConfigKey<?>> OF_THE_LINE =
      List.of(CURRICULUM_TIME_WEIGHT, CURRICULUM_ROUNDS);
  private static final List<ConfigKey<?>> OF_THE_ADAPTIVE =
      List.of(CURRICULUM_ADAPTIVE_TOLERANCE, CURRICULUM_ADAPTIVE_STEP, CURRICULUM_ADAPTIVE_MEMORY);

  static final List<ConfigKey<Double>> OF_THE_WEIGHTS =
      List.of(
          CURRICULUM_LAMBDA_FROM, CURRICULUM_LAMBDA_TO, CURRICULUM_GAMMA_FROM, CURRICULUM_GAMMA_TO);

  private final ConfigValues values;
  private final ConfigErrors errors;

  private ConfigValidation(ConfigValues values, ConfigErrors errors) {
    this.values = values;
    this.errors = errors;
  }

  /** Reports all contradictions among the keys that have a sound value. */
  static void find(ConfigValues values, ConfigErrors errors) {
    ConfigValidation contradictions = new ConfigValidation(values, errors);
    contradictions.kafka();
    contradictions.cohort();
    contradictions.trigger();
    contradictions.innovations();
    contradictions.stop();
    contradictions.selection();
    contradictions.adaptation();
    contradictions.average();
    contradictions.durations();
    contradictions.schedule();
    contradictions.curriculum();
    contradictions.batchOfCurriculum();
    new EncodingValidation(values, contradictions::report).find();
    MethodValidation.find(values, contradictions::report);
    PrivacyValidation.find(values, contradictions::report);
  }

  private void kafka() {
    for (String property : values.get(KAFKA_PROPERTIES).keySet()) {
      if (OWN_KAFKA_PROPERTIES.contains(property)) {
        errors.add(
            KAFKA_PROPERTIES.path() + "." + property,
            values.origin(KAFKA_PROPERTIES.path() + "." + property),
            "is set by Anabranch itself; leave it out");
      }
    }
  }

  private void cohort() {
    if (!values.has(ROUND_TRIGGER, ROUND_QUORUM, COHORT_SIZE)) {
      return;
    }
    if (values.get(ROUND_QUORUM) > values.get(COHORT_SIZE)) {
      report(ROUND_QUORUM, "is more than cohort.size, %s".formatted(values.text(COHORT_SIZE)));
    }
    if (values.isGiven(COHORT_MIN_AVAILABLE)
        && values.has(COHORT_MIN_AVAILABLE)
        && values.get(COHORT_MIN_AVAILABLE) < RoundKeys.quorum(values)) {
      report(
          COHORT_MIN_AVAILABLE,
          "is less than round.quorum, %s: rounds would open that cannot succeed"
              .formatted(values.text(ROUND_QUORUM)));
    }
    int size = Math.toIntExact(values.get(COHORT_SIZE));
    RoundTrigger trigger = values.get(ROUND_TRIGGER);
    if (trigger.isContinuous()
        && !trigger.isDue(new RoundTrigger.Progress(size, Integer.MAX_VALUE, 1))) {
      report(
          ROUND_TRIGGER,
          "waits for more updates than the %d clients that train at a time (cohort.size) can send"
              .formatted(size));
    }
  }

  /** What answers an earlier plan is decoded and added up as if it answered the open one. */
  private void trigger() {
    if (!values.has(ROUND_TRIGGER)) {
      return;
    }
    boolean mixes = values.get(ROUND_TRIGGER).mixing() > 0;
    if (values.get(ROUND_TRIGGER).mostStaleness() == 0) {
      requireUnused(OF_OLD_UPDATES, ROUND_TRIGGER);
      return;
    }
    if (mixes) {
      requireUnused(List.of(ROUND_STALENESS_NORMALIZED), ROUND_TRIGGER);
      if (values.has(AGGREGATION_RULE) && !(values.get(AGGREGATION_RULE) instanceof WeightedMean)) {
        report(
            AGGREGATION_RULE,
            "needs the updates of a round together, and %s mixes each in by itself"
                .formatted(values.text(ROUND_TRIGGER)));
      }
    }
    if (values.has(AGGREGATION_SELECTION) && values.get(AGGREGATION_SELECTION).isOn()) {
      report(
          ROUND_TRIGGER,
          "does not combine with aggregation.selection %s: updates from several versions cannot be compared"
              .formatted(values.text(AGGREGATION_SELECTION)));
    }
    if (values.has(ENCODING_PRESET, ENCODING_ERROR_FEEDBACK)
        && values.has(EncodingKeys.AXES.toArray(ConfigKey<?>[]::new))) {
      EncodingSettings encoding = EncodingChoice.of(values);
      if (encoding.reference() == Reference.WEIGHTS && !mixes) {
        report(
            ROUND_TRIGGER, "needs encoding.reference delta: old weights would undo later rounds");
      }
      if (encoding.transformation().transform() != Transform.NONE) {
        report(
            ROUND_TRIGGER,
            "does not combine with a rotation or a low rank: every round has a transform of its own");
      }
    }
  }

  private void stop() {
    for (ConfigKey<?> key : List.of(RoundKeys.STOP_TARGET, RoundKeys.STOP_PATIENCE)) {
      if (values.has(key, RoundKeys.STOP_METRIC)
          && !values.differing(key).isEmpty()
          && values.get(RoundKeys.STOP_METRIC).isEmpty()) {
        report(key, "needs stop.metric, such as heldOutAccuracy");
      }
    }
  }

  /** What the job expects of clients is kept for the whole model, and holds for the next round. */
  private void innovations() {
    if (!values.has(COHORT_SAMPLING) || values.get(COHORT_SAMPLING).firstInnovation() == null) {
      return;
    }
    String chosen = "cohort.sampling " + values.text(COHORT_SAMPLING);
    if (values.has(ROUND_TRIGGER) && values.get(ROUND_TRIGGER).mostStaleness() > 0) {
      report(ROUND_TRIGGER, "does not combine with %s: only synchronous does".formatted(chosen));
    }
    if (values.has(SCHEDULE_BLOCKS) && values.get(SCHEDULE_BLOCKS) != StageSchedule.Order.WHOLE) {
      report(
          SCHEDULE_BLOCKS,
          "does not combine with %s: every round has to train the whole model".formatted(chosen));
    }
    if (values.has(AGGREGATION_RULE) && !(values.get(AGGREGATION_RULE) instanceof WeightedMean)) {
      report(AGGREGATION_RULE, "does not combine with %s: it needs a mean".formatted(chosen));
    }
    if (values.has(AGGREGATION_SELECTION) && values.get(AGGREGATION_SELECTION).isOn()) {
      report(
          AGGREGATION_SELECTION,
          "does not combine with %s: most updates are empty".formatted(chosen));
    }
    if (values.has(ENCODING_PRESET, ENCODING_ERROR_FEEDBACK)
        && values.has(EncodingKeys.AXES.toArray(ConfigKey<?>[]::new))) {
      EncodingSettings encoding = EncodingChoice.of(values);
      if (encoding.reference() == Reference.WEIGHTS) {
        report(COHORT_SAMPLING, "needs encoding.reference delta");
      }
      if (encoding.errorFeedback()) {
        report(
            COHORT_SAMPLING,
            "needs encoding.error-feedback false: what an update leaves out is sent with the next one"
                + " anyway");
      }
    }
  }

  private void selection() {
    if (!values.has(AGGREGATION_SELECTION, ROUND_QUORUM, COHORT_SIZE)
        || !values.get(AGGREGATION_SELECTION).isOn()) {
      return;
    }
    if (values.has(AGGREGATION_RULE) && values.get(AGGREGATION_RULE).leavesOutUnlisted()) {
      report(
          AGGREGATION_SELECTION,
          "does not combine with aggregation.rule %s: clients that train other parts of a model"
                  .formatted(values.text(AGGREGATION_RULE))
              + " would look as far apart as hostile ones");
    }
    int fewest = values.get(AGGREGATION_SELECTION).fewestUpdates();
    if (values.get(ROUND_QUORUM) < fewest) {
      report(
          AGGREGATION_SELECTION,
          "needs %d updates a round, and round.quorum is %s"
              .formatted(fewest, values.text(ROUND_QUORUM)));
    }
    if (values.get(COHORT_SIZE) > MOST_COMPARED) {
      report(
          AGGREGATION_SELECTION,
          "compares at most %d updates, and cohort.size is %s: the products of more do not fit into"
                  .formatted(MOST_COMPARED, values.text(COHORT_SIZE))
              + " a record");
    }
  }

  private void adaptation() {
    if (values.has(TRAINING_ADAPTATION, REPORT_SIMILARITY)
        && values.get(TRAINING_ADAPTATION).isAdaptive()
        && !values.get(REPORT_SIMILARITY)) {
      report(TRAINING_ADAPTATION, "needs report.similarity true: it goes by what that measures");
    }
  }

  private void average() {
    if (values.has(RoundKeys.AVERAGE_DECAY) && values.get(RoundKeys.AVERAGE_DECAY) == 0) {
      requireUnused(List.of(RoundKeys.AVERAGE_EVERY), RoundKeys.AVERAGE_DECAY);
    }
  }

  private void durations() {
    if (values.has(ROUND_RETRY_BACKOFF, ROUND_RETRY_MAX_BACKOFF)
        && values.get(ROUND_RETRY_MAX_BACKOFF).compareTo(values.get(ROUND_RETRY_BACKOFF)) < 0) {
      report(
          ROUND_RETRY_MAX_BACKOFF,
          "is shorter than round.retry.backoff, %s".formatted(values.text(ROUND_RETRY_BACKOFF)));
    }
  }

  /** Keys that are given though another key's value leaves them without a meaning. */
  private void requireUnused(List<ConfigKey<?>> keys, ConfigKey<?> chosen) {
    for (ConfigKey<?> key : keys) {
      boolean byDefault = new ConfigKey.Fallback.Value(values.text(key)).equals(key.fallback());
      if (values.isGiven(key) && !byDefault) {
        report(key, "has no effect: %s is '%s'".formatted(chosen.path(), values.text(chosen)));
      }
    }
  }

  private void schedule() {
    if (values.has(SCHEDULE_BLOCKS)) {
      boolean freeze = values.get(SCHEDULE_BLOCKS) == StageSchedule.Order.FREEZE;
      requireUnused(freeze ? List.of(SCHEDULE_ROUNDS_PER_BLOCK) : OF_THE_FREEZE, SCHEDULE_BLOCKS);
    }
  }

  private void curriculum() {
    if (values.has(CURRICULUM_KIND)) {
      boolean adaptive = values.get(CURRICULUM_KIND) == CurriculumKind.ADAPTIVE;
      requireUnused(adaptive ? OF_THE_LINE : OF_THE_ADAPTIVE, CURRICULUM_KIND);
      if (adaptive
          && values.has(CURRICULUM_LAMBDA_FROM, CURRICULUM_GAMMA_FROM)
          && values.get(CURRICULUM_LAMBDA_FROM) == 0
          && values.get(CURRICULUM_GAMMA_FROM) == 0) {
        report(
            CURRICULUM_KIND,
            "needs curriculum.lambda.from or curriculum.gamma.from above 0: with both at 0 clients"
                + " measure nothing");
      }
    }
    if (values.has(CURRICULUM_TIME_WEIGHT, CURRICULUM_ROUNDS)
        && values.get(CURRICULUM_TIME_WEIGHT) > 0
        && values.get(CURRICULUM_ROUNDS) == 0) {
      report(CURRICULUM_ROUNDS, "must be at least 1, since curriculum.time-weight is above 0");
    }
  }

  private void batchOfCurriculum() {
    if (values.has(TRAINING_BATCH_SIZE)
        && values.get(TRAINING_BATCH_SIZE) > TrainingSettings.MOST_SAMPLES_OF_NHSIC
        && OF_THE_WEIGHTS.stream()
            .anyMatch(weight -> values.has(weight) && values.get(weight) > 0)) {
      report(
          TRAINING_BATCH_SIZE,
          "is too large for a curriculum: nHSIC takes memory that grows with the square of the"
              + " batch, so clients leave its terms out for more than %,d samples"
                  .formatted(TrainingSettings.MOST_SAMPLES_OF_NHSIC));
    }
  }

  private void report(ConfigKey<?> key, String problem) {
    String origin = values.isGiven(key) ? values.origin(key.path()) : "";
    errors.add(key.path(), origin, "%s %s".formatted(values.text(key), problem));
  }
}
