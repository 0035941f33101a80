// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.Topic.Party;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.privacy.EncryptedSlices;
import anabranch.protocol.privacy.MaskWords;
import anabranch.udf.aggregation.MagnitudeBounds;
import anabranch.udf.round.AggregationPolicy;
import anabranch.udf.round.CohortPolicy;
import anabranch.udf.round.EvaluationPolicy;
import anabranch.udf.round.RetryPolicy;
import anabranch.udf.round.RoundPolicy;
import anabranch.udf.round.StalenessPolicy;
import anabranch.udf.round.StopPolicy;
import anabranch.udf.round.method.TrainingMethods;
import anabranch.udf.round.weighting.WeightingPolicy;
import anabranch.udf.stage.StageSchedule;
import anabranch.udf.stage.curriculum.AdaptiveCurriculum;
import anabranch.udf.stage.curriculum.Curriculum;
import anabranch.udf.stage.curriculum.Curriculum.Range;
import anabranch.udf.stage.curriculum.LinearCurriculum;
import anabranch.udf.stage.freezing.FreezeCriterion;
import anabranch.udf.version.AveragePolicy;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Puts checked values into the records that the job works with. */
final class ConfigAssembly {

  private static final Pattern PLACE = Pattern.compile("(kafka|checkpoint)[.]");

  private final ConfigValues values;

  private ConfigAssembly(ConfigValues values) {
    this.values = values;
  }

  /**
   * @param values of all keys, without errors
   */
  static FederationConfig assemble(ConfigValues values) {
    return new ConfigAssembly(values).federation();
  }

  private FederationConfig federation() {
    return new FederationConfig(
        settings(),
        values.get(FederationKeys.FEDERATION),
        values.get(FederationKeys.SEED),
        kafka(),
        whole(FederationKeys.MODEL_RING),
        new MagnitudeBounds(
            whole(FederationKeys.MODEL_MAX_EXPONENT_PARAMETERS),
            whole(FederationKeys.MODEL_MAX_EXPONENT_BUFFERS)),
        cohort(),
        round(),
        new AggregationPolicy(
            values.get(RoundKeys.AGGREGATION_RULE),
            values.get(RoundKeys.AGGREGATION_OPTIMIZER),
            values.get(RoundKeys.AGGREGATION_CLIPPING),
            values.get(RoundKeys.AGGREGATION_SELECTION),
            values.get(RoundKeys.AGGREGATION_DAMPING),
            values.get(RoundKeys.AGGREGATION_GRID),
            new WeightingPolicy(
                values.get(RoundKeys.AGGREGATION_WEIGHTING),
                values.get(RoundKeys.AGGREGATION_MAX_STEPS))),
        training(),
        EncodingChoice.of(values),
        new DownlinkConfig(
            values.get(DownlinkKeys.DOWNLINK_PRESET),
            whole(DownlinkKeys.DOWNLINK_SNAPSHOT_EVERY),
            values.get(DownlinkKeys.DOWNLINK_RETENTION),
            values.get(DownlinkKeys.DOWNLINK_FEEDBACK)),
        schedule(),
        curriculum(),
        new CheckpointConfig(
            values.get(OperationKeys.CHECKPOINT_INTERVAL),
            values.get(OperationKeys.CHECKPOINT_DIR)),
        values.get(OperationKeys.REPORT_SIMILARITY),
        values.get(FederationKeys.AUTH) == FederationKeys.Auth.SIGNED,
        values.get(ClientKeys.TRAINING_MEMORY),
        new AveragePolicy(values.get(RoundKeys.AVERAGE_DECAY), whole(RoundKeys.AVERAGE_EVERY)),
        PrivacyKeys.policy(values),
        PublicSettings.of(EffectiveValues.of(values)));
  }

  /** Where the job runs, and how often it saves its state, changes no round. */
  private String settings() {
    return ConfigKeys.all().stream()
        .filter(key -> !PLACE.matcher(key.path()).lookingAt())
        .flatMap(key -> FormerDefaults.differing(values, key).stream())
        .sorted()
        .collect(Collectors.joining("\n"));
  }

  private KafkaConfig kafka() {
    return new KafkaConfig(
        values.get(FederationKeys.KAFKA_BOOTSTRAP_SERVERS),
        values.get(FederationKeys.KAFKA_PROPERTIES),
        users(),
        whole(FederationKeys.KAFKA_REPLICATION_FACTOR),
        new KafkaConfig.Partitions(
            whole(FederationKeys.KAFKA_PARTITIONS_UPDATES),
            whole(FederationKeys.KAFKA_PARTITIONS_MODEL),
            whole(FederationKeys.KAFKA_PARTITIONS_DELTAS),
            whole(FederationKeys.KAFKA_PARTITIONS_CLIENTS)),
        TopicKeys.config(values),
        values.get(FederationKeys.KAFKA_PRINCIPALS));
  }

  private Map<Party, List<String>> users() {
    Map<Party, List<String>> users = new EnumMap<>(Party.class);
    List<String> clients =
        Stream.concat(
                values.get(FederationKeys.KAFKA_USERS_CLIENTS).orElse(List.of()).stream(),
                values.get(FederationKeys.KAFKA_PRINCIPALS).values().stream())
            .distinct()
            .toList();
    if (!clients.isEmpty()) {
      users.put(Party.CLIENT, clients);
    }
    values.get(FederationKeys.KAFKA_USERS_JOB).ifPresent(u -> users.put(Party.JOB, u));
    values.get(FederationKeys.KAFKA_USERS_OPERATORS).ifPresent(u -> users.put(Party.OPERATOR, u));
    return users;
  }

  private CohortPolicy cohort() {
    return new CohortPolicy(
        values.get(RoundKeys.COHORT_SAMPLING),
        whole(RoundKeys.COHORT_SIZE),
        values.get(RoundKeys.COHORT_OVER_SELECTION),
        whole(RoundKeys.COHORT_MIN_AVAILABLE),
        values.get(RoundKeys.COHORT_MIN_SAMPLES),
        whole(RoundKeys.COHORT_RESERVE),
        values.get(RoundKeys.COHORT_REQUIRED_MEMORY));
  }

  private RoundPolicy round() {
    return new RoundPolicy(
        values.get(RoundKeys.ROUND_TRIGGER),
        new StalenessPolicy(
            values.get(RoundKeys.ROUND_STALENESS_DISCOUNT),
            values.get(RoundKeys.ROUND_STALENESS_NORMALIZED)),
        values.get(ClientKeys.TRAINING_ADAPTATION),
        values.get(RoundKeys.ROUND_DEADLINE),
        Math.toIntExact(RoundKeys.quorum(values)),
        values.get(RoundKeys.ROUND_LIMIT),
        values.get(RoundKeys.ROUND_MAX_SAMPLES),
        values.get(RoundKeys.ROUND_MAX_WEIGHT_RATIO).orElse(Double.POSITIVE_INFINITY),
        values.get(RoundKeys.ROUND_LATE),
        values.get(RoundKeys.ROUND_SURPLUS),
        values.get(RoundKeys.ROUND_DUPLICATE),
        new RetryPolicy(
            values.get(RoundKeys.ROUND_RETRY_BACKOFF),
            values.get(RoundKeys.ROUND_RETRY_MAX_BACKOFF),
            whole(RoundKeys.ROUND_RETRY_PAUSE_AFTER)),
        new StopPolicy(
            values.get(RoundKeys.STOP_AFTER).orElse(null),
            values.get(RoundKeys.STOP_METRIC).orElse(null),
            values.get(RoundKeys.STOP_TARGET).orElse(null),
            values.get(RoundKeys.STOP_PATIENCE),
            values.get(RoundKeys.STOP_DIRECTION)),
        new EvaluationPolicy(
            values.get(RoundKeys.EVALUATION_EVERY),
            whole(RoundKeys.EVALUATION_SIZE),
            values.get(RoundKeys.EVALUATION_DEADLINE),
            RoundKeys.maxEvaluationDeadline(values)),
        RoundKeys.maxDeadline(values),
        values.get(RoundKeys.ROUND_WAIT_FOR_QUORUM));
  }

  private TrainingSettings training() {
    TrainingSettings training =
        new TrainingSettings(
            whole(ClientKeys.TRAINING_EPOCHS),
            whole(ClientKeys.TRAINING_BATCH_SIZE),
            values.get(ClientKeys.TRAINING_LEARNING_RATE),
            values.get(ClientKeys.TRAINING_MOMENTUM),
            values.get(ClientKeys.TRAINING_PROXIMAL),
            values.get(ClientKeys.TRAINING_EXTRA),
            whole(ClientKeys.TRAINING_STEPS),
            values.get(ClientKeys.TRAINING_MASK_ABSENT_LABELS),
            PrivacyKeys.noise(values));
    training = PlanExtras.withLookahead(training, values.get(EncodingKeys.ENCODING_LOOKAHEAD));
    Lossless lossless = values.get(EncodingKeys.ENCODING_LOSSLESS);
    training = lossless == Lossless.AUTO ? training : lossless.addTo(training);
    MaskWords words = values.get(PrivacyKeys.WORDS);
    training = words == MaskWords.WIDE ? training : words.addTo(training);
    training = PlanExtras.withExplicit(training, explicitDefaults());
    return TrainingMethods.ask(
        values.get(ClientKeys.TRAINING_METHOD),
        EncryptedSlices.withCount(training, whole(PrivacyKeys.SLICES)));
  }

  /** Clients see from any other value that the operator has set it. */
  private List<String> explicitDefaults() {
    Map<String, ConfigKey<?>> fields =
        Map.of(
            "epochs",
            ClientKeys.TRAINING_EPOCHS,
            "batchSize",
            ClientKeys.TRAINING_BATCH_SIZE,
            "learningRate",
            ClientKeys.TRAINING_LEARNING_RATE,
            "momentum",
            ClientKeys.TRAINING_MOMENTUM,
            "proximal",
            ClientKeys.TRAINING_PROXIMAL);
    // An adaptation may lower the epochs to their default.
    boolean adapts = !values.differing(ClientKeys.TRAINING_ADAPTATION).isEmpty();
    return fields.keySet().stream()
        .filter(field -> values.isGiven(fields.get(field)))
        .filter(field -> adapts || values.differing(fields.get(field)).isEmpty())
        .sorted()
        .toList();
  }

  private StageSchedule schedule() {
    StageSchedule.Order order = values.get(ScheduleKeys.SCHEDULE_BLOCKS);
    boolean freezes = order == StageSchedule.Order.FREEZE;
    return new StageSchedule(
        order,
        whole(
            freezes ? ScheduleKeys.SCHEDULE_FREEZE_ROUNDS : ScheduleKeys.SCHEDULE_ROUNDS_PER_BLOCK),
        values.get(ScheduleKeys.SCHEDULE_UNFIT_STAGE),
        freezes ? freeze() : null);
  }

  private FreezeCriterion freeze() {
    return new FreezeCriterion(
        whole(ScheduleKeys.SCHEDULE_FREEZE_WINDOW),
        whole(ScheduleKeys.SCHEDULE_FREEZE_EVALUATIONS),
        values.get(ScheduleKeys.SCHEDULE_FREEZE_CHANGE),
        values.get(ScheduleKeys.SCHEDULE_FREEZE_LEVEL));
  }

  private Curriculum curriculum() {
    Range lambda =
        new Range(
            values.get(ScheduleKeys.CURRICULUM_LAMBDA_FROM),
            values.get(ScheduleKeys.CURRICULUM_LAMBDA_TO));
    Range gamma =
        new Range(
            values.get(ScheduleKeys.CURRICULUM_GAMMA_FROM),
            values.get(ScheduleKeys.CURRICULUM_GAMMA_TO));
    return switch (values.get(ScheduleKeys.CURRICULUM_KIND)) {
      case LINE ->
          new LinearCurriculum(
              lambda,
              gamma,
              values.get(ScheduleKeys.CURRICULUM_TIME_WEIGHT),
              values.get(ScheduleKeys.CURRICULUM_ROUNDS));
      case ADAPTIVE ->
          new AdaptiveCurriculum(
              lambda,
              gamma,
              values.get(ScheduleKeys.CURRICULUM_ADAPTIVE_TOLERANCE),
              values.get(ScheduleKeys.CURRICULUM_ADAPTIVE_STEP),
              values.get(ScheduleKeys.CURRICULUM_ADAPTIVE_MEMORY));
    };
  }

  private int whole(ConfigKey<Long> key) {
    return Math.toIntExact(values.get(key));
  }
}
