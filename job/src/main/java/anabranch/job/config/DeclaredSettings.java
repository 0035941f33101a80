// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static anabranch.job.config.EncodingKeys.ENCODING_ERROR_FEEDBACK;
import static anabranch.job.config.EncodingKeys.ENCODING_FRACTION;
import static anabranch.job.config.EncodingKeys.ENCODING_INDEX;
import static anabranch.job.config.EncodingKeys.ENCODING_REFERENCE;
import static anabranch.job.config.EncodingKeys.ENCODING_RESTRICTED;
import static anabranch.job.config.EncodingKeys.ENCODING_TRANSFORM;
import static anabranch.job.config.EncodingKeys.ENCODING_UNBIASED;
import static anabranch.job.config.EncodingKeys.ENCODING_VALUE;
import static anabranch.udf.choice.Declaration.NONE;

import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.codec.Quantization.Value;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.Sparsification.Index;
import anabranch.protocol.codec.Transformation.Transform;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Protection;
import anabranch.udf.aggregation.optimizer.ServerOptimizer;
import anabranch.udf.aggregation.rule.AggregationRule;
import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Choice;
import anabranch.udf.choice.Declaration;
import anabranch.udf.privacy.PrivacyDeclarations;
import anabranch.udf.round.clipping.Clipping;
import anabranch.udf.round.method.TrainingMethod;
import anabranch.udf.round.sampling.ClientSampling;
import anabranch.udf.round.selection.Selection;
import anabranch.udf.round.staleness.StalenessDiscount;
import anabranch.udf.round.trigger.RoundTrigger;
import anabranch.udf.round.weighting.UpdateWeighting;
import anabranch.udf.round.work.LocalWork;
import anabranch.udf.stage.StageSchedule.Order;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Collects the declarations of a configuration. Choices and privacy features supply their own, and
 * keys with plain values have theirs here.
 */
final class DeclaredSettings {

  private final Checks checks;
  private final List<DeclaredSetting> settings = new ArrayList<>();

  private DeclaredSettings(Checks checks) {
    this.checks = checks;
  }

  /** The declarations of all keys with known values. A conflict is reported at the earlier one. */
  static List<DeclaredSetting> of(Checks checks) {
    DeclaredSettings all = new DeclaredSettings(checks);
    all.choices();
    all.features();
    all.encoding();
    all.add(PrivacyKeys.NOISE_BY, by -> by.map(PrivacyDeclarations::of).orElse(NONE));
    // Slices need less of other settings, so an unknown number of them causes no further errors.
    boolean mayHaveSlices = checks.ifKnown(() -> checks.get(PrivacyKeys.SLICES) > 1).orElse(true);
    all.add(
        PrivacyKeys.KIND,
        kind ->
            kind == Protection.Kind.ENCRYPTED && mayHaveSlices
                ? PrivacyDeclarations.ofEncryptedSlices()
                : SparseMaskingValidation.declarationOf(kind, checks));
    all.add(ClientKeys.TRAINING_METHOD, TrainingMethod::declarationOf);
    return all.settings;
  }

  private void choices() {
    add(RoundKeys.AGGREGATION_WEIGHTING, UpdateWeighting::declarationOf);
    add(RoundKeys.ROUND_TRIGGER, RoundTrigger::declarationOf);
    add(RoundKeys.AGGREGATION_SELECTION, Selection::declarationOf);
    add(RoundKeys.AGGREGATION_CLIPPING, Clipping::declarationOf);
    add(RoundKeys.COHORT_SAMPLING, ClientSampling::declarationOf);
    add(RoundKeys.AGGREGATION_RULE, AggregationRule::declarationOf);
    add(RoundKeys.AGGREGATION_OPTIMIZER, ServerOptimizer::declarationOf);
    add(ClientKeys.TRAINING_ADAPTATION, LocalWork::declarationOf);
    if (checks.ifKnown(() -> checks.get(RoundKeys.ROUND_TRIGGER).mostStaleness()).orElse(0) > 0) {
      add(RoundKeys.ROUND_STALENESS_DISCOUNT, StalenessDiscount::declarationOf);
    }
  }

  private void features() {
    add(
        ScheduleKeys.SCHEDULE_BLOCKS,
        order ->
            NONE.rulingOutIf(order != Order.WHOLE, Capability.WHOLE_MODEL)
                .needingIf(order == Order.FREEZE, Capability.READABLE_MODEL));
    add(
        OperationKeys.REPORT_SIMILARITY,
        on ->
            NONE.needingIf(on, Capability.INDIVIDUAL_UPDATES)
                .rulingOutIf(!on, Capability.SIMILARITY));
    add(
        DownlinkKeys.DOWNLINK_PRESET,
        preset -> NONE.needingIf(preset.isPresent(), Capability.DELTAS, Capability.READABLE_MODEL));
    add(RoundKeys.AVERAGE_DECAY, decay -> NONE.needingIf(decay > 0, Capability.READABLE_MODEL));
    add(RoundKeys.EVALUATION_EVERY, every -> NONE.needingIf(every > 0, Capability.EVALUATION));
    // A late update has another slice, and a block's turn could always miss that of its slices.
    add(
        PrivacyKeys.SLICES,
        slices ->
            NONE.needingIf(
                slices > 1,
                Capability.SYNCHRONOUS,
                Capability.WHOLE_MODEL,
                Capability.PLAIN_TRAINING));
    add(PrivacyKeys.ADAPTIVE, on -> NONE.needingIf(on, Capability.READABLE_UPDATES));
    add(
        ClientKeys.TRAINING_MASK_ABSENT_LABELS,
        on -> NONE.rulingOutIf(on, Capability.PER_SAMPLE_LOSS));
    for (ConfigKey<Double> key : ConfigValidation.OF_THE_WEIGHTS) {
      add(key, weight -> NONE.rulingOutIf(weight > 0, Capability.PER_SAMPLE_LOSS));
    }
  }

  /** Each declaration reads as few axes as it can, because the others may be invalid. */
  private void encoding() {
    axis(ENCODING_REFERENCE, () -> NONE.rulingOutIf(sendsWeights(), Capability.DELTAS));
    axis(
        ENCODING_INDEX,
        () -> NONE.rulingOutIf(index().listsElements(), Capability.COMMON_POSITIONS));
    axis(
        ENCODING_INDEX,
        () ->
            NONE.rulingOutIf(
                index() == Index.SEEDED || isSparse() && checks.axis(ENCODING_FRACTION) < 1,
                Capability.ALL_ELEMENTS));
    axis(
        ENCODING_VALUE,
        () -> NONE.rulingOutIf(checks.axis(ENCODING_VALUE) != Value.F32, Capability.FLOAT32));
    add(
        EncodingKeys.ENCODING_PRESET,
        preset ->
            BoundedError.of(preset).isPresent()
                ? NONE.rulingOut(Capability.FLOAT32, Capability.COMMON_POSITIONS)
                : SharedLowRank.of(preset).isPresent() ? PrivacyDeclarations.LOW_RANK_SUM : NONE);
    axis(ENCODING_TRANSFORM, () -> declarationOf(checks.axis(ENCODING_TRANSFORM)));
    axis(
        ENCODING_UNBIASED,
        () ->
            NONE.needingIf(
                checks.axis(ENCODING_UNBIASED), Capability.DELTAS, Capability.ZERO_FILL));
    axis(
        ENCODING_RESTRICTED,
        () -> NONE.needingIf(checks.axis(ENCODING_RESTRICTED), Capability.DELTAS));
    add(
        checks.sourceOf(ENCODING_ERROR_FEEDBACK),
        "",
        () ->
            checks.errorFeedback()
                ? NONE.needing(Capability.DELTAS).rulingOut(Capability.INDEPENDENT_UPDATES)
                : NONE,
        other -> Optional.of(set(ENCODING_ERROR_FEEDBACK, "false")));
    add(EncodingKeys.ENCODING_LOOKAHEAD, on -> NONE.needingIf(on, Capability.PLAIN_TRAINING));
    conditionalEncoding();
  }

  private void conditionalEncoding() {
    axis(
        ENCODING_REFERENCE,
        checks.named(ENCODING_INDEX),
        () -> NONE.needingIf(sendsWeights() && isSparse(), Capability.PER_ELEMENT_MEAN));
    // Such an index omits zeros. A weight or code that became 0 is not an untrained element.
    axis(
        ENCODING_INDEX,
        () ->
            NONE.needingIf(
                isSparse()
                    && checks.axis(ENCODING_FRACTION) == 1
                    && !checks.get(ClientKeys.TRAINING_METHOD).prunes()
                    && (sendsWeights() || checks.axis(ENCODING_VALUE) == Value.AFFINE),
                Capability.ZERO_FILL));
    // Common positions are drawn for each plan, so a late update would have different ones.
    commonPositions(PrivacyKeys.KIND, PrivacyDeclarations::of);
    commonPositions(PrivacyKeys.NOISE_BY, by -> by.map(PrivacyDeclarations::of).orElse(NONE));
  }

  private <T> void commonPositions(ConfigKey<T> key, Function<T, Declaration> declare) {
    axis(
        ENCODING_INDEX,
        checks.named(key),
        () ->
            NONE.needingIf(
                index() == Index.SEEDED
                    && declare.apply(checks.get(key)).needs().contains(Capability.COMMON_POSITIONS),
                Capability.SYNCHRONOUS));
  }

  /** Every round has its own transform, which the server inverts once for the sum. */
  private static Declaration declarationOf(Transform transform) {
    return NONE.needingIf(
            transform != Transform.NONE,
            Capability.SYNCHRONOUS,
            Capability.DELTAS,
            Capability.READABLE_MODEL)
        .rulingOutIf(transform == Transform.LOW_RANK, Capability.NORM_PRESERVING);
  }

  private Index index() {
    return checks.axis(ENCODING_INDEX);
  }

  private boolean isSparse() {
    return index() != Index.DENSE;
  }

  private boolean sendsWeights() {
    return checks.axis(ENCODING_REFERENCE) == Reference.WEIGHTS;
  }

  private void axis(ConfigKey<?> axis, Supplier<Declaration> declare) {
    axis(axis, "", declare);
  }

  private void axis(ConfigKey<?> axis, String condition, Supplier<Declaration> declare) {
    ConfigKey<?> key = checks.sourceOf(axis);
    add(key, condition, declare, other -> Optional.of(set(key, defaultOf(key))));
  }

  private <T> void add(ConfigKey<T> key, Function<T, Declaration> declare) {
    add(
        key,
        "",
        () -> declare.apply(checks.get(key)),
        other ->
            candidates(key)
                .filter(text -> fits(() -> declare.apply(key.type().parse(text)), other))
                .findFirst()
                .map(text -> set(key, text)));
  }

  private void add(
      ConfigKey<?> key,
      String condition,
      Supplier<Declaration> declare,
      Function<Declaration, Optional<String>> remedy) {
    try {
      checks
          .ifKnown(declare)
          .ifPresent(found -> settings.add(new DeclaredSetting(key, found, condition, remedy)));
    } catch (RuntimeException | LinkageError e) {
      checks.report(key, "failed to declare its capabilities: %s. Fix the plug-in".formatted(e));
    }
  }

  /** A plug-in that fails is not suggested, and is only an error where it is used. */
  private static boolean fits(Supplier<Declaration> candidate, Declaration other) {
    try {
      return !candidate.get().conflictsWith(other);
    } catch (RuntimeException | LinkageError e) {
      return false;
    }
  }

  /** Values that a remedy may suggest, the default first. */
  private static Stream<String> candidates(ConfigKey<?> key) {
    Stream<String> others =
        key.type() instanceof ValueType.Method<?> method
            ? method.choices().all().stream().map(Choice::name)
            : key.type() instanceof ValueType.Toggle ? Stream.of("true") : Stream.empty();
    return Stream.concat(Stream.of(defaultOf(key)), others);
  }

  private static String defaultOf(ConfigKey<?> key) {
    return ((ConfigKey.Fallback.Value) key.fallback()).text();
  }

  private static String set(ConfigKey<?> key, String value) {
    return "set %s to %s".formatted(key.path(), value);
  }
}
