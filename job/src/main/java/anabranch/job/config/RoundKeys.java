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
          "When a round makes its version; see [triggers.md](triggers.md).");
  static final ConfigKey<StalenessDiscount> ROUND_STALENESS_DISCOUNT =
      TABLE.key(
          "round.staleness.discount",
          new Method<>(StalenessDiscounts.ALL),
          "polynomial",
          "What the changes of an update are multiplied with that answers an earlier plan; see"
              + " [triggers.md](triggers.md).");
  static final ConfigKey<Boolean> ROUND_STALENESS_NORMALIZED =
      TABLE.key(
          "round.staleness.normalized",
          new Toggle(),
          "false",
          "Whether the sum of changes is divided by the sum of their discounts, and not by the number"
              + " of updates: old updates then count less beside new ones, and the model moves as far"
              + " as ever.");
  static final ConfigKey<Duration> ROUND_DEADLINE =
      TABLE.key(
          "round.deadline",
          new DurationRange(Duration.ofSeconds(1), Duration.ofDays(30)),
          "2min",
          "Time that clients have, from the moment they can see the plan.");
  static final ConfigKey<Long> COHORT_SIZE =
      TABLE.key(
          "cohort.size",
          new WholeNumber(1, BILLION),
          "10",
          "updates",
          "Complete updates that a round wants.");
  static final ConfigKey<Long> ROUND_QUORUM =
      TABLE.sameAs(
          COHORT_SIZE,
          "round.quorum",
          "updates",
          "Complete updates without which a round fails at its deadline and leaves the model as it"
              + " is. At most `cohort.size`. Where clients train without a break, 1 unless it is"
              + " given.");
  static final ConfigKey<Long> ROUND_LIMIT =
      TABLE.key(
          "round.limit",
          new WholeNumber(0, Long.MAX_VALUE),
          "0",
          "rounds",
          "Completed rounds after which the federation is finished; 0 is no limit.");
  static final ConfigKey<Optional<Duration>> STOP_AFTER =
      TABLE.key(
          "stop.after",
          new ValueType.OrWord<>(
              "never", new DurationRange(Duration.ofSeconds(1), Duration.ofDays(3650))),
          "never",
          "No round begins later than this after the first, pauses included.");

  static final ConfigKey<Optional<String>> STOP_METRIC =
      TABLE.key(
          "stop.metric",
          new ValueType.OrWord<>(
              "none", new ValueType.Text(Pattern.compile("\\S{1,64}"), "the name of a metric")),
          "none",
          "What clients measure of the version that they get, such as `heldOutAuc`: the best version is"
              + " kept by it. Less is better where its name has `loss`.");

  static final ConfigKey<Optional<Double>> STOP_TARGET =
      TABLE.key(
          "stop.target",
          new ValueType.OrWord<>("none", Decimal.between(-1_000_000, 1_000_000)),
          "none",
          "The run ends when `stop.metric` has reached this.");

  static final ConfigKey<Long> STOP_PATIENCE =
      TABLE.key(
          "stop.patience",
          new WholeNumber(0, BILLION),
          "0",
          "rounds",
          "It ends when so many measured versions were no better than the best; 0 is never.");

  static final ConfigKey<Long> EVALUATION_EVERY =
      TABLE.key(
          "evaluation.every",
          new WholeNumber(0, BILLION),
          "0",
          "rounds",
          "After so many completed rounds, and after the last, clients [measure the model](operations.md#evaluate)"
              + " without training it. 0 is never.");

  static final ConfigKey<Long> EVALUATION_SIZE =
      TABLE.key(
          "evaluation.size",
          new WholeNumber(1, EvaluationPolicy.MOST_CLIENTS),
          "100",
          "clients",
          "An evaluation round asks so many, or all if there are fewer.");

  static final ConfigKey<Duration> EVALUATION_DEADLINE =
      TABLE.sameAs(
          ROUND_DEADLINE,
          "evaluation.deadline",
          "",
          "Time that they have: so long can one of them hold up the training.");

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
          "Caps the weight of an update at this multiple of the 75th percentile of the sample counts in its cohort. Set it, for example to 20, if clients are not trusted.");
  static final ConfigKey<DiscardReporting> ROUND_LATE =
      unused("round.late", "a record whose round was closed by its deadline");
  static final ConfigKey<DiscardReporting> ROUND_SURPLUS =
      unused("round.surplus", "a record whose round had enough updates");
  static final ConfigKey<DiscardReporting> ROUND_DUPLICATE =
      unused("round.duplicate", "a record that had come before");
  static final ConfigKey<Duration> ROUND_RETRY_BACKOFF =
      TABLE.key(
          "round.retry.backoff",
          new DurationRange(Duration.ofMillis(100), Duration.ofDays(1)),
          "5s",
          "Wait after a failed round. It doubles with each failure in a row.");
  static final ConfigKey<Duration> ROUND_RETRY_MAX_BACKOFF =
      TABLE.key(
          "round.retry.max-backoff",
          new DurationRange(Duration.ofMillis(100), Duration.ofDays(1)),
          "5min",
          "Longest wait, and that of a paused federation. At least `round.retry.backoff`.");
  static final ConfigKey<Long> ROUND_RETRY_PAUSE_AFTER =
      TABLE.key(
          "round.retry.pause-after",
          new WholeNumber(1, BILLION),
          "5",
          "rounds",
          "Failures in a row after which the federation pauses: it begins another round only after"
              + " `round.retry.max-backoff`, or at once when a client comes with a new session or comes"
              + " back.");

  static final ConfigKey<ClientSampling> COHORT_SAMPLING =
      TABLE.key(
          "cohort.sampling",
          new Method<>(ClientSamplings.ALL),
          "uniform",
          "Who is drawn of those that are eligible; see [triggers.md](triggers.md).");
  static final ConfigKey<Double> COHORT_OVER_SELECTION =
      TABLE.key(
          "cohort.over-selection",
          Decimal.between(1, 1_000),
          "1.0",
          "factor",
          "Clients drawn for each update that is wanted. Above 1 hides stragglers and wastes the"
              + " work of those that come last. While rounds fail for want of answers, twice as many"
              + " are drawn each time, or four times.");
  static final ConfigKey<Long> COHORT_MIN_AVAILABLE =
      TABLE.sameAs(
          COHORT_SIZE,
          "cohort.min-available",
          "clients",
          "Clients that must have checked in before a round opens, each eligible for one stage at"
              + " least. At least `round.quorum`.");
  static final ConfigKey<Long> COHORT_MIN_SAMPLES =
      TABLE.key(
          "cohort.min-samples",
          new WholeNumber(1, Long.MAX_VALUE),
          "1",
          "samples",
          "Declared samples that make a client eligible.");
  static final ConfigKey<Long> COHORT_RESERVE =
      TABLE.key(
          "cohort.reserve",
          new WholeNumber(0, 1_000_000),
          "0",
          "clients",
          "For each update that a round wants, so many are to be there; if there are more, those that"
              + " are not drawn are told how long they may be away. 0 lets nobody go. For devices that"
              + " come and go (`./anabranch client --rest`).");
  static final ConfigKey<List<Long>> COHORT_REQUIRED_MEMORY =
      TABLE.key(
          "cohort.required-memory",
          new Listed<>(new SizeRange(0, TEBIBYTE)),
          "0b",
          "Declared memory that makes a client eligible: one size for all stages, or one for each"
              + " in their order. Who declares none counts as having enough.");

  static final ConfigKey<AggregationRule> AGGREGATION_RULE =
      TABLE.key(
          "aggregation.rule",
          new Method<>(AggregationRules.ALL),
          "weighted-mean",
          "How the updates of a round combine; see [aggregation.md](aggregation.md).");

  static final ConfigKey<ServerOptimizer> AGGREGATION_OPTIMIZER =
      TABLE.key(
          "aggregation.optimizer",
          new Method<>(ServerOptimizers.ALL),
          "sgd",
          "How the result moves the model; `sgd(1)` is plain averaging.");

  static final ConfigKey<Clipping> AGGREGATION_CLIPPING =
      TABLE.key(
          "aggregation.clipping",
          new Method<>(Clippings.ALL),
          "none",
          "Limits how much one update can change the model; see [aggregation.md](aggregation.md#clipping).");

  static final ConfigKey<Selection> AGGREGATION_SELECTION =
      TABLE.key(
          "aggregation.selection",
          new Method<>(Selections.ALL),
          "all",
          "Which updates of a round count; see [aggregation.md](aggregation.md). Any but `all` needs"
              + " ND4J in the cluster's `lib/`.");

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
          "Caps the optimizer steps that a client can report to `aggregation.weighting`. Lower it if clients are not trusted.");

  static final ConfigKey<Boolean> AGGREGATION_DAMPING =
      TABLE.key(
          "aggregation.damping",
          new Toggle(),
          "false",
          "Whether a block that only some of a round have trained moves by their mean times the root of their"
              + " share of its weight; see [memory.md](memory.md#damping).");

  static final ConfigKey<GridMode> AGGREGATION_GRID =
      TABLE.key(
          "aggregation.grid",
          new Choice<>(GridMode.class),
          "auto",
          "How finely updates are rounded before they are summed; see [aggregation.md](aggregation.md#precision). `auto` is `adaptive`, except in a federation restored from a release that had only `fixed`.");

  static final ConfigKey<Double> AVERAGE_DECAY =
      TABLE.key(
          "average.decay",
          Decimal.fromToBelow(0, 1),
          "0.0",
          "What a version counts beside the next in the [averaged version](aggregation.md#the-averaged-version),"
              + " such as 0.85. With 0 the job keeps none.");
  static final ConfigKey<Long> AVERAGE_EVERY =
      TABLE.key(
          "average.every",
          new WholeNumber(1, BILLION),
          "10",
          "rounds",
          "Completed rounds after which the averaged version is published; after the last it is too.");

  private RoundKeys() {}

  private static ConfigKey<DiscardReporting> unused(String path, String which) {
    return TABLE.key(
        path,
        new Choice<>(DiscardReporting.class),
        "count",
        "What becomes of %s: `count`ed in the ledger, or also told in a `record` on the rejected topic."
            .formatted(which));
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
