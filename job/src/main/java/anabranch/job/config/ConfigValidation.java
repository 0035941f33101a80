// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static anabranch.job.config.ClientKeys.TRAINING_BATCH_SIZE;
import static anabranch.job.config.FederationKeys.KAFKA_PROPERTIES;
import static anabranch.job.config.RoundKeys.AGGREGATION_SELECTION;
import static anabranch.job.config.RoundKeys.COHORT_MIN_AVAILABLE;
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
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.round.method.Custom;
import anabranch.udf.round.trigger.RoundTrigger;
import anabranch.udf.stage.StageSchedule;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;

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

  private static final Pattern CLIENT_METHOD =
      Pattern.compile(
          "[\\w-]++(\\(([\\w-]++=[-+]?(\\d++\\.?\\d*+|\\.\\d++)([eE][-+]?\\d++)?(,|(?=\\))))*+\\))?");

  private final ConfigValues values;
  private final ConfigErrors errors;
  private final Checks checks;

  private ConfigValidation(ConfigValues values, ConfigErrors errors) {
    this.values = values;
    this.errors = errors;
    this.checks = new Checks(values, errors);
  }

  /** Reports all contradictions among the keys that have a sound value. */
  static void find(ConfigValues values, ConfigErrors errors) {
    ConfigValidation contradictions = new ConfigValidation(values, errors);
    contradictions.reservedEntries();
    contradictions.customMethod();
    contradictions.cohort();
    contradictions.staleness();
    contradictions.stop();
    contradictions.selection();
    contradictions.average();
    contradictions.durations();
    contradictions.schedule();
    contradictions.curriculum();
    contradictions.batchOfCurriculum();
    TopicKeys.validate(values, contradictions.checks, errors);
    LoginValidation.find(values, errors);
    EncodingValidation.find(contradictions.checks);
    CompatibilityValidation.find(contradictions.checks);
    PrivacyValidation.find(contradictions.checks);
  }

  private void reservedEntries() {
    Set<String> properties =
        checks.ifKnown(() -> checks.get(KAFKA_PROPERTIES).keySet()).orElse(Set.of());
    for (String property : properties) {
      if (OWN_KAFKA_PROPERTIES.contains(property)) {
        errors.add(
            KAFKA_PROPERTIES.path() + "." + property,
            values.origin(KAFKA_PROPERTIES.path() + "." + property),
            "is set by Anabranch; remove it");
      }
    }
    checks.refuse(
        ClientKeys.TRAINING_EXTRA,
        () -> checks.get(ClientKeys.TRAINING_EXTRA).containsKey(MethodTerms.KEY),
        "cannot contain the reserved key " + MethodTerms.KEY);
  }

  private void customMethod() {
    checks.refuse(
        ClientKeys.TRAINING_METHOD,
        () ->
            checks.get(ClientKeys.TRAINING_METHOD) instanceof Custom
                && !CLIENT_METHOD
                    .matcher(
                        checks
                            .get(ClientKeys.TRAINING_EXTRA)
                            .getOrDefault("method", "")
                            .replaceAll("\\s", ""))
                    .matches(),
        "needs training.extra.method: a name with optional numeric parameters, such as smoothed(beta=0.5)");
  }

  private void cohort() {
    checks.refuse(
        ROUND_QUORUM,
        () -> checks.get(ROUND_QUORUM) > checks.get(COHORT_SIZE),
        "is more than cohort.size, %s".formatted(values.text(COHORT_SIZE)));
    checks.refuse(
        COHORT_MIN_AVAILABLE,
        () ->
            values.isGiven(COHORT_MIN_AVAILABLE)
                && checks.get(COHORT_MIN_AVAILABLE) < checks.quorum(),
        "is less than round.quorum, %s: rounds could open with too few clients to succeed"
            .formatted(values.text(ROUND_QUORUM)));
    checks.refuse(
        ROUND_TRIGGER,
        () -> {
          RoundTrigger trigger = checks.get(ROUND_TRIGGER);
          int size = Math.toIntExact(checks.get(COHORT_SIZE));
          return trigger.isContinuous()
              && !trigger.isDue(new RoundTrigger.Progress(size, Integer.MAX_VALUE, 1));
        },
        "waits for more updates than the %s clients that train at a time (cohort.size) can send"
            .formatted(values.text(COHORT_SIZE)));
  }

  private void staleness() {
    requireUnused(OF_OLD_UPDATES, ROUND_TRIGGER, trigger -> trigger.mostStaleness() == 0);
    requireUnused(
        List.of(ROUND_STALENESS_NORMALIZED),
        ROUND_TRIGGER,
        trigger -> trigger.mostStaleness() > 0 && trigger.mixing() > 0);
  }

  private void stop() {
    for (ConfigKey<?> key :
        List.of(RoundKeys.STOP_DIRECTION, RoundKeys.STOP_TARGET, RoundKeys.STOP_PATIENCE)) {
      checks.refuse(
          key,
          () -> checks.differs(key) && checks.get(RoundKeys.STOP_METRIC).isEmpty(),
          "needs stop.metric, such as heldOutAccuracy");
    }
  }

  private void selection() {
    checks.refuse(
        AGGREGATION_SELECTION,
        () ->
            checks.get(AGGREGATION_SELECTION).isOn()
                && checks.get(ROUND_QUORUM) < checks.get(AGGREGATION_SELECTION).fewestUpdates(),
        () ->
            "needs %d updates a round, and round.quorum is %s"
                .formatted(
                    checks.get(AGGREGATION_SELECTION).fewestUpdates(), values.text(ROUND_QUORUM)));
    checks.refuse(
        AGGREGATION_SELECTION,
        () -> checks.get(AGGREGATION_SELECTION).isOn() && checks.get(COHORT_SIZE) > MOST_COMPARED,
        ("compares at most %d updates, and cohort.size is %s. Lower it: the inner"
                    + " products of more updates do not fit into")
                .formatted(MOST_COMPARED, values.text(COHORT_SIZE))
            + " a record");
  }

  private void average() {
    requireUnused(List.of(RoundKeys.AVERAGE_EVERY), RoundKeys.AVERAGE_DECAY, decay -> decay == 0);
  }

  private void durations() {
    requireUnused(
        List.of(RoundKeys.ROUND_WAIT_FOR_QUORUM), RoundKeys.ROUND_MAX_DEADLINE, Optional::isEmpty);
    checks.refuse(
        RoundKeys.ROUND_MAX_DEADLINE,
        () ->
            checks
                .get(RoundKeys.ROUND_MAX_DEADLINE)
                .filter(max -> max.compareTo(checks.get(RoundKeys.ROUND_DEADLINE)) < 0)
                .isPresent(),
        "is shorter than round.deadline, %s".formatted(values.text(RoundKeys.ROUND_DEADLINE)));
    checks.refuse(
        ROUND_RETRY_MAX_BACKOFF,
        () -> checks.get(ROUND_RETRY_MAX_BACKOFF).compareTo(checks.get(ROUND_RETRY_BACKOFF)) < 0,
        "is shorter than round.retry.backoff, %s".formatted(values.text(ROUND_RETRY_BACKOFF)));
  }

  /** Keys that are given though another key's value leaves them without a meaning. */
  private <T> void requireUnused(List<ConfigKey<?>> keys, ConfigKey<T> chosen, Predicate<T> when) {
    for (ConfigKey<?> key : keys) {
      boolean byDefault = new ConfigKey.Fallback.Value(values.text(key)).equals(key.fallback());
      checks.refuse(
          key,
          () -> checks.isGivenAndValid(key) && !byDefault && when.test(checks.get(chosen)),
          "has no effect: %s is '%s'".formatted(chosen.path(), values.text(chosen)));
    }
  }

  private void schedule() {
    requireUnused(
        List.of(SCHEDULE_ROUNDS_PER_BLOCK),
        SCHEDULE_BLOCKS,
        order -> order == StageSchedule.Order.FREEZE);
    requireUnused(OF_THE_FREEZE, SCHEDULE_BLOCKS, order -> order != StageSchedule.Order.FREEZE);
  }

  private void curriculum() {
    requireUnused(OF_THE_LINE, CURRICULUM_KIND, kind -> kind == CurriculumKind.ADAPTIVE);
    requireUnused(OF_THE_ADAPTIVE, CURRICULUM_KIND, kind -> kind != CurriculumKind.ADAPTIVE);
    checks.refuse(
        CURRICULUM_KIND,
        () ->
            checks.get(CURRICULUM_KIND) == CurriculumKind.ADAPTIVE
                && checks.get(CURRICULUM_LAMBDA_FROM) == 0
                && checks.get(CURRICULUM_GAMMA_FROM) == 0,
        "needs curriculum.lambda.from or curriculum.gamma.from above 0: otherwise"
            + " clients do not measure nHSIC");
    checks.refuse(
        CURRICULUM_ROUNDS,
        () -> checks.get(CURRICULUM_TIME_WEIGHT) > 0 && checks.get(CURRICULUM_ROUNDS) == 0,
        "must be at least 1, since curriculum.time-weight is above 0");
  }

  private void batchOfCurriculum() {
    checks.refuse(
        TRAINING_BATCH_SIZE,
        () ->
            checks.get(TRAINING_BATCH_SIZE) > TrainingSettings.MOST_SAMPLES_OF_NHSIC
                && OF_THE_WEIGHTS.stream()
                    .anyMatch(weight -> values.has(weight) && values.get(weight) > 0),
        "is too large for a curriculum: nHSIC takes memory that grows with the square of the"
            + " batch, so clients omit its terms in batches of more than %,d samples"
                .formatted(TrainingSettings.MOST_SAMPLES_OF_NHSIC));
  }
}
