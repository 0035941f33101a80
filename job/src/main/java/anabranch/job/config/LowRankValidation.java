// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.lowrank.SharedLowRank;
import java.util.function.BooleanSupplier;

/** Checks what {@code shared-grid} and {@code shared-low-rank} need beyond their capabilities. */
final class LowRankValidation {
  private LowRankValidation() {}

  static boolean isChosen(Checks checks) {
    return checks
        .ifKnown(() -> SharedLowRank.of(checks.get(EncodingKeys.ENCODING_PRESET)).isPresent())
        .orElse(false);
  }

  static void find(Checks checks) {
    checks.refuse(
        DownlinkKeys.DOWNLINK_PRESET,
        () -> checks.get(DownlinkKeys.DOWNLINK_PRESET).flatMap(SharedLowRank::of).isPresent(),
        "is only for updates. Set it as encoding.preset, which compresses the deltas too");
    if (!isChosen(checks)) {
      return;
    }
    refuse(
        checks,
        RoundKeys.AGGREGATION_CLIPPING,
        () -> checks.get(RoundKeys.AGGREGATION_CLIPPING).isOn(),
        "an update also holds what earlier ones left out, and the job cannot measure it. Set aggregation.clipping to none");
    refuse(
        checks,
        EncodingKeys.ENCODING_ERROR_FEEDBACK,
        () -> !checks.errorFeedback(),
        "most of each change would be lost. Remove encoding.error-feedback");
    refuse(
        checks,
        EncodingKeys.ENCODING_LOOKAHEAD,
        () ->
            checks.get(EncodingKeys.ENCODING_LOOKAHEAD)
                && SharedLowRank.of(checks.get(EncodingKeys.ENCODING_PRESET))
                    .filter(SharedLowRank::projects)
                    .isEmpty(),
        "its residual holds rounding errors, not delayed changes. Remove encoding.lookahead");
    refuse(
        checks,
        PrivacyKeys.BITS,
        () -> checks.isGiven(PrivacyKeys.BITS) && checks.impliedBy(PrivacyKeys.BITS).isEmpty(),
        "the width of its words follows the cohort. Remove protection.bits");
    refuse(
        checks,
        RoundKeys.COHORT_SIZE,
        () -> checks.get(RoundKeys.COHORT_SIZE) > SharedLowRank.MAX_SITES,
        "a sum holds at most %d updates. Lower cohort.size".formatted(SharedLowRank.MAX_SITES));
  }

  private static void refuse(
      Checks checks, ConfigKey<?> key, BooleanSupplier condition, String explanation) {
    checks.refuse(
        key,
        condition,
        "cannot be combined with %s: %s"
            .formatted(checks.named(EncodingKeys.ENCODING_PRESET), explanation));
  }
}
