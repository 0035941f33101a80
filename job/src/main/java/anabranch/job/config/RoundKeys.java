// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.config.ValueType.Choice;
import anabranch.job.config.ValueType.Decimal;
import anabranch.job.config.ValueType.DurationRange;
import anabranch.job.config.ValueType.Listed;
import anabranch.job.config.ValueType.Method;
import anabranch.job.config.ValueType.OrWord;
import anabranch.job.config.ValueType.SizeRange;
import anabranch.job.config.ValueType.Toggle;
import anabranch.job.config.ValueType.WholeNumber;
import anabranch.udf.aggregation.GridMode;
import anabranch.udf.aggregation.optimizer.ServerOptimizer;
import anabranch.udf.aggregation.optimizer.ServerOptimizers;
import anabranch.udf.aggregation.rule.AggregationRule;
import anabranch.udf.aggregation.rule.AggregationRules;
import anabranch.udf.round.EvaluationPolicy;
import anabranch.udf.round.RoundPolicy.DiscardReporting;
import anabranch.udf.round.StopPolicy;
import anabranch.udf.round.clipping.Clipping;
import anabranch.udf.round.clipping.Clippings;
import anabranch.udf.round.sampling.ClientSampling;
import anabranch.udf.round.sampling.ClientSamplings;
import anabranch.udf.round.selection.Selection;
import anabranch.udf.round.selection.Selections;
import anabranch.udf.round.staleness.StalenessDiscount;
import anabranch.udf.round.staleness.StalenessDiscounts;
import anabranch.udf.round.trigger.RoundTrigger;
import anabranch.udf.round.trigger.RoundTriggers;
import anabranch.udf.round.weighting.UpdateWeighting;
import anabranch.udf.round.weighting.UpdateWeightings;
import anabranch.udf.round.weighting.WeightingPolicy;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/** When a round ends, whom it draws and how what they send is combined. */
final class RoundKeys {

  static final KeyTable TABLE = new KeyTable();

  private static final long BILLION = 1_000_000_000;
  private static final long TEBIBYTE = 1L << 40;

  static final ConfigKey<RoundTrigger> ROUND_TRIGGER =
      TABLE.key(
          "round.trigger",
          new Method<>(RoundTriggers.ALL),
          "synchronous",
          "When a round ends. See [triggers](triggers.md#triggers).");
  static final ConfigKey<StalenessDiscount> ROUND_STALENESS_DISCOUNT =
      TABLE.key(
          "round.staleness.discount",
          new Method<>(StalenessDiscounts.ALL),
          "polynomial",
          "Factor applied to [stale updates](triggers.md#stale-updates).");
  static final ConfigKey<Boolean> ROUND_STALENESS_NORMALIZED =
      TABLE.key(
          "round.staleness.normalized",
          new Toggle(),
          "false",
          "Divide by the sum of the discounts, so that stale updates do not shorten the"
              + " step.");
  static final ConfigKey<Duration> ROUND_DEADLINE =
      TABLE.key(
          "round.deadline",
          new DurationRange(Duration.ofSeconds(1), Duration.ofDays(30)),
          "2min",
          "Time that sites have to answer, from when the plan is readable.");
  static final ConfigKey<Optional<Duration>> ROUND_MAX_DEADLINE =
      TABLE.key(
          "round.max-deadline",
          new OrWord<>("none", new DurationRange(Duration.ofSeconds(1), Duration.ofDays(30))),
          "none",
          "Limit up to which sites that are still training or transferring [extend the deadline](triggers.md#deadline)."
              + " `24h` under `serve` without `round.deadline`.");
  static final ConfigKey<Long> COHORT_SIZE =
      TABLE.key(
          "cohort.size",
          new WholeNumber(1, BILLION),
          "10",
          "updates",
          "Updates that a round waits for.");
  static final ConfigKey<Long> ROUND_QUORUM =
      TABLE.sameAs(
          COHORT_SIZE,
          "round.quorum",
          "updates",
          "Updates needed by the deadline, or the round fails. At most `cohort.size`."
              + " Defaults to 1 with `fedbuff` and `fedasync`.");
  static final ConfigKey<Boolean> ROUND_WAIT_FOR_QUORUM =
      TABLE.key(
          "round.wait-for-quorum",
          new Toggle(),
          "false",
          "A round [stays open](triggers.md#deadline) for absent sites and unmasking servers that"
              + " it needs, up to `round.max-deadline`. `true` in a submitted run that needs all its"
              + " sites.");
  static final ConfigKey<Long> ROUND_LIMIT =
      TABLE.key(
          "round.limit",
          new WholeNumber(0, Long.MAX_VALUE),
          "0",
          "rounds",
          "Finish after this many completed rounds; 0 means no limit.");
  static final ConfigKey<Optional<Duration>> STOP_AFTER =
      TABLE.key(
          "stop.after",
          new ValueType.OrWord<>(
              "never", new DurationRange(Duration.ofSeconds(1), Duration.ofDays(3650))),
          "never",
          "Start no round later than this after the first, including pauses.");

  static final ConfigKey<Optional<String>> STOP_METRIC =
      TABLE.key(
          "stop.metric",
          new ValueType.OrWord<>(
              "none", new ValueType.Text(Pattern.compile("\\S{1,64}"), "the name of a metric")),
          "none",
          "Metric of the sites that selects the best version, such as `heldOutAuc`.");

  static final ConfigKey<StopPolicy.Direction> STOP_DIRECTION =
      TABLE.key(
          "stop.direction",
          new Choice<>(StopPolicy.Direction.class),
          "auto",
          "Whether `stop.metric` should fall or rise. `auto` minimizes it if its name contains `loss`.");

  static final ConfigKey<Optional<Double>> STOP_TARGET =
      TABLE.key(
          "stop.target",
          new ValueType.OrWord<>("none", Decimal.between(-1_000_000, 1_000_000)),
          "none",
          "Finish when `stop.metric` reaches this value.");

  static final ConfigKey<Long> STOP_PATIENCE =
      TABLE.key(
          "stop.patience",
          new WholeNumber(0, BILLION),
          "0",
          "rounds",
          "Finish after this many measured versions without improvement; 0 turns this off.");

  static final ConfigKey<Long> EVALUATION_EVERY =
      TABLE.key(
          "evaluation.every",
          new WholeNumber(0, BILLION),
          "0",
          "rounds",
          "Run an [evaluation round](operations.md#evaluate) at this interval and after the"
              + " last round; 0 turns this off.");

  static final ConfigKey<Long> EVALUATION_SIZE =
      TABLE.key(
          "evaluation.size",
          new WholeNumber(1, EvaluationPolicy.MOST_CLIENTS),
          "100",
          "clients",
          "Maximum number of sites in an evaluation round.");

  static final ConfigKey<Duration> EVALUATION_DEADLINE =
      TABLE.sameAs(
          ROUND_DEADLINE,
          "evaluation.deadline",
          "",
          "Deadline of an evaluation round, during which training waits. Unless you set it, transfers"
              + " extend it up to `round.max-deadline`.");

  static final ConfigKey<Long> ROUND_MAX_SAMPLES =
      TABLE.key(
          "round.max-samples",
          new WholeNumber(1, 1_000 * BILLION),
          "1000000000000",
          "samples",
          "Caps the weight of every update. The default is no practical cap.");
  static final ConfigKey<Optional<Double>> ROUND_MAX_WEIGHT_RATIO =
      TABLE.key(
          "round.max-weight-ratio",
          new OrWord<>("none", Decimal.between(1, 1_000_000_000)),
          "none",
          "factor",
          "Caps the weight of an update at this multiple of the 75th percentile of the sample counts in its cohort. Set it, for example to 20, if sites are not trusted.");
  static final ConfigKey<DiscardReporting> ROUND_LATE =
      unused("round.late", "records that miss the deadline");
  static final ConfigKey<DiscardReporting> ROUND_SURPLUS =
      unused("round.surplus", "records that a round did not need");
  static final ConfigKey<DiscardReporting> ROUND_DUPLICATE =
      unused("round.duplicate", "duplicate records");
  static final ConfigKey<Duration> ROUND_RETRY_BACKOFF =
      TABLE.key(
          "round.retry.backoff",
          new DurationRange(Duration.ofMillis(100), Duration.ofDays(1)),
          "5s",
          "Wait after a failed round; doubles with each consecutive failure.");
  static final ConfigKey<Duration> ROUND_RETRY_MAX_BACKOFF =
      TABLE.key(
          "round.retry.max-backoff",
          new DurationRange(Duration.ofMillis(100), Duration.ofDays(1)),
          "5min",
          "Longest wait between rounds. At least `round.retry.backoff`.");
  static final ConfigKey<Long> ROUND_RETRY_PAUSE_AFTER =
      TABLE.key(
          "round.retry.pause-after",
          new WholeNumber(1, BILLION),
          "5",
          "rounds",
          "Pause after this many consecutive failures. A paused federation retries after"
              + " `round.retry.max-backoff`, or when a site returns or starts a new session.");

  static final ConfigKey<ClientSampling> COHORT_SAMPLING =
      TABLE.key(
          "cohort.sampling",
          new Method<>(ClientSamplings.ALL),
          "uniform",
          "How eligible sites are selected. See [sampling](triggers.md#sampling).");
  static final ConfigKey<Double> COHORT_OVER_SELECTION =
      TABLE.key(
          "cohort.over-selection",
          Decimal.between(1, 1_000),
          "1.0",
          "factor",
          "Sites selected per expected update. Values above 1 hide stragglers but waste"
              + " their work. Failed rounds raise it temporarily.");
  static final ConfigKey<Long> COHORT_MIN_AVAILABLE =
      TABLE.sameAs(
          COHORT_SIZE,
          "cohort.min-available",
          "clients",
          "Eligible sites needed to open a round. At least `round.quorum`.");
  static final ConfigKey<Long> COHORT_MIN_SAMPLES =
      TABLE.key(
          "cohort.min-samples",
          new WholeNumber(1, Long.MAX_VALUE),
          "1",
          "samples",
          "Samples that a site must declare to be eligible.");
  static final ConfigKey<Long> COHORT_RESERVE =
      TABLE.key(
          "cohort.reserve",
          new WholeNumber(0, 1_000_000),
          "0",
          "clients",
          "Sites to keep connected for each expected update; the others [may"
              + " disconnect](triggers.md#idle-clients). 0 keeps all connected.");
  static final ConfigKey<List<Long>> COHORT_REQUIRED_MEMORY =
      TABLE.key(
          "cohort.required-memory",
          new Listed<>(new SizeRange(0, TEBIBYTE)),
          "0b",
          "Memory that a site must declare to be eligible: one size, or one per stage."
              + " Sites that declare none are eligible.");

  static final ConfigKey<AggregationRule> AGGREGATION_RULE =
      TABLE.key(
          "aggregation.rule",
          new Method<>(AggregationRules.ALL),
          "weighted-mean",
          "How updates are combined. See [rules](aggregation.md#rules).");

  static final ConfigKey<ServerOptimizer> AGGREGATION_OPTIMIZER =
      TABLE.key(
          "aggregation.optimizer",
          new Method<>(ServerOptimizers.ALL),
          "sgd",
          "[Server optimizer](aggregation.md#server-optimizers). `sgd(1)` is plain"
              + " averaging.");

  static final ConfigKey<Clipping> AGGREGATION_CLIPPING =
      TABLE.key(
          "aggregation.clipping",
          new Method<>(Clippings.ALL),
          "none",
          "Limits the influence of one update. See [clipping](aggregation.md#clipping).");

  static final ConfigKey<Selection> AGGREGATION_SELECTION =
      TABLE.key(
          "aggregation.selection",
          new Method<>(Selections.ALL),
          "all",
          "Byzantine-robust [selection](aggregation.md#selection) of updates. Any value"
              + " except `all` requires ND4J.");

  static final ConfigKey<UpdateWeighting> AGGREGATION_WEIGHTING =
      TABLE.key(
          "aggregation.weighting",
          new Method<>(UpdateWeightings.ALL),
          "samples",
          "Multiplies each update by a factor that a [plug-in](extending.md) computes, as in FedNova.");

  static final ConfigKey<Long> AGGREGATION_MAX_STEPS =
      TABLE.key(
          "aggregation.max-steps",
          new WholeNumber(1, BILLION),
          Long.toString(WeightingPolicy.DEFAULT.maxSteps()),
          "steps",
          "Caps the optimizer steps that a site can report to `aggregation.weighting`. Lower it if sites are not trusted.");

  static final ConfigKey<Boolean> AGGREGATION_DAMPING =
      TABLE.key(
          "aggregation.damping",
          new Toggle(),
          "false",
          "Scale down the step of blocks that few sites trained. See"
              + " [damping](memory.md#damping).");

  static final ConfigKey<GridMode> AGGREGATION_GRID =
      TABLE.key(
          "aggregation.grid",
          new Choice<>(GridMode.class),
          "auto",
          "[Fixed-point precision](aggregation.md#precision) of sums. `auto` is `adaptive`,"
              + " except in a federation restored from a release that had only `fixed`.");

  static final ConfigKey<Double> AVERAGE_DECAY =
      TABLE.key(
          "average.decay",
          Decimal.fromToBelow(0, 1),
          "0.0",
          "Decay of the [averaged version](aggregation.md#the-averaged-version), such as"
              + " 0.85; 0 turns it off.");
  static final ConfigKey<Long> AVERAGE_EVERY =
      TABLE.key(
          "average.every",
          new WholeNumber(1, BILLION),
          "10",
          "rounds",
          "Publish the averaged version at this interval and after the last round.");

  private RoundKeys() {}

  /** The longest that a training round can stay open. */
  static Duration maxDeadline(ConfigValues values) {
    return values.get(ROUND_MAX_DEADLINE).orElse(values.get(ROUND_DEADLINE));
  }

  /** The same for an evaluation round, whose own deadline stays fixed if the user has set it. */
  static Duration maxEvaluationDeadline(ConfigValues values) {
    return values.isGiven(EVALUATION_DEADLINE)
        ? values.get(EVALUATION_DEADLINE)
        : maxDeadline(values);
  }

  private static ConfigKey<DiscardReporting> unused(String path, String which) {
    return TABLE.key(
        path,
        new Choice<>(DiscardReporting.class),
        "count",
        "`count` only counts %s; `record` also reports each on `<f>.rejected`.".formatted(which));
  }

  /**
   * What {@link #ROUND_QUORUM} is with this trigger: a round of clients that train without a break
   * ends with what has come, unless the user wants more.
   */
  static long quorum(ConfigValues values) {
    return !values.isGiven(ROUND_QUORUM) && values.get(ROUND_TRIGGER).isContinuous()
        ? 1
        : values.get(ROUND_QUORUM);
  }
}
