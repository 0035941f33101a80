// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import anabranch.protocol.model.ModelManifest;
import java.util.Base64;
import java.util.BitSet;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/** What a plan's {@link TrainingSettings#extra} says about updates with a {@link TensorList}. */
public final class UploadTerms {

  /** Which segments a client with the feature {@code tensor-lists} sends. */
  public enum Mode {
    /** Those with a tensor that it trained. It may leave out the zeros of the other tensors. */
    OWN,
    /** The same, in the plan's encoding alone. */
    OWN_DENSE,
    /** Those that the plan names. It may ask for others instead. */
    COMMON,
    /** All, because a masked round has a client without the feature. */
    ALL;

    String keyword() {
      return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
  }

  private static final String MODE = PlanExtras.PREFIX + "tensors";
  private static final String SEGMENTS = PlanExtras.PREFIX + "segments";
  private static final String REOPENS = PlanExtras.PREFIX + "reopens";
  private static final String REOPENINGS = PlanExtras.PREFIX + "reopenings";

  private static final String FIXED = PlanExtras.PREFIX + "fixed-tensors";

  private UploadTerms() {}

  /** Whether the round changes exactly the assigned tensors outside the frozen blocks. */
  public static boolean hasFixedTensors(Plan plan) {
    return "true".equals(plan.training().extra().get(FIXED));
  }

  /** Declares that tensor lists do not decide which tensors change. */
  public static TrainingSettings withFixedTensors(TrainingSettings training) {
    return training.withExtra(FIXED, "true");
  }

  /** Empty if the plan accepts no lists. */
  public static Optional<Mode> mode(Plan plan) {
    String keyword = plan.training().extra().get(MODE);
    return Stream.of(Mode.values()).filter(mode -> mode.keyword().equals(keyword)).findFirst();
  }

  public static TrainingSettings withMode(TrainingSettings training, Mode mode) {
    return training.withExtra(MODE, mode.keyword());
  }

  /** Names the segments that all masked updates contain, as far as they are assigned. */
  public static TrainingSettings withSegments(TrainingSettings training, BitSet segments) {
    return training.withExtra(SEGMENTS, Base64.getEncoder().encodeToString(segments.toByteArray()));
  }

  /**
   * The segments that updates may contain: those of the trained blocks, unless the plan names
   * fewer.
   *
   * @throws IllegalArgumentException if the plan's list is not Base64
   */
  public static BitSet segments(Plan plan, ModelManifest manifest) {
    BitSet segments = manifest.segmentSet(plan.assignment().trainBlocks());
    String named = plan.training().extra().get(SEGMENTS);
    if (named != null && mode(plan).orElse(null) == Mode.COMMON) {
      segments.and(BitSet.valueOf(Base64.getDecoder().decode(named)));
    }
    return segments;
  }

  /** How often the plan's round has been reopened. */
  public static int reopenings(Plan plan) {
    String count = plan.training().extra().getOrDefault(REOPENINGS, "");
    return count.matches("[0-9]{1,9}") ? Integer.parseInt(count) : 0;
  }

  /**
   * The id of the first plan of this plan's round.
   *
   * @throws IllegalArgumentException if the plan names one that is no number
   */
  public static long firstPlanId(Plan plan) {
    String first = plan.training().extra().get(REOPENS);
    return first == null ? plan.planId() : Long.parseLong(first);
  }

  /** The plan that replaces another in the same round, and differs only in its segments. */
  public static Plan reopen(Plan plan, long planId, BitSet segments) {
    return replace(
        plan,
        planId,
        withSegments(plan.training(), segments)
            .withExtra(REOPENINGS, Integer.toString(reopenings(plan) + 1)));
  }

  /** The plan that replaces another in the same round, and asks for the same values. */
  @Internal
  public static Plan repeat(Plan plan, long planId) {
    return replace(plan, planId, plan.training());
  }

  private static Plan replace(Plan plan, long planId, TrainingSettings training) {
    return new Plan(
        planId,
        plan.planId(),
        plan.round(),
        plan.cohort(),
        plan.assignment(),
        plan.seed(),
        plan.durationMillis(),
        training.withExtra(REOPENS, Long.toString(firstPlanId(plan))),
        plan.encoding(),
        plan.grids(),
        plan.maxSamples(),
        plan.draw(),
        plan.restMillis(),
        plan.protection());
  }
}
