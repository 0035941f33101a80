// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.privacy;

import anabranch.protocol.Internal;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Protection;
import anabranch.udf.choice.Capability;
import anabranch.udf.choice.Declaration;
import java.util.EnumSet;
import java.util.Set;

/** What secure aggregation, encryption and differential privacy need and rule out. */
public final class PrivacyDeclarations {

  /** Shared by all features under which only the sum of a round may affect the model. */
  private static final Declaration SUM_ONLY =
      Declaration.NONE
          .needing(
              Capability.SAME_BLOCKS,
              Capability.INDEPENDENT_UPDATES,
              Capability.DELTAS,
              Capability.COMMON_POSITIONS,
              Capability.LINEAR_SUM,
              Capability.SAMPLE_WEIGHTS)
          .rulingOut(Capability.INDIVIDUAL_UPDATES, Capability.SCALABLE_UPDATES);

  /** Clients clip their own updates and convert the values to integers. */
  private static final Declaration HIDDEN =
      SUM_ONLY
          .needing(Capability.FLOAT32, Capability.FIXED_NORM_LIMIT)
          .rulingOut(Capability.READABLE_UPDATES);

  /** Masking with one of the sparse encodings that have their own layout of masked words. */
  public static final Declaration SPARSE_MASKED =
      Declaration.NONE
          .needing(
              Capability.SYNCHRONOUS,
              Capability.WHOLE_MODEL,
              Capability.SAME_BLOCKS,
              Capability.LINEAR_SUM,
              Capability.WEIGHTED_MEAN,
              Capability.SAMPLE_WEIGHTS,
              Capability.FIXED_NORM_LIMIT)
          .rulingOut(
              Capability.INDEPENDENT_UPDATES,
              Capability.INDIVIDUAL_UPDATES,
              Capability.SCALABLE_UPDATES,
              Capability.READABLE_UPDATES);

  /** The preset {@code shared-low-rank}, whose words mean something only in their sum. */
  @Internal
  public static final Declaration LOW_RANK_SUM =
      Declaration.NONE
          .needing(
              Capability.SYNCHRONOUS,
              Capability.PLAIN_TRAINING,
              Capability.LINEAR_SUM,
              Capability.WEIGHTED_MEAN,
              Capability.SAMPLE_WEIGHTS,
              Capability.READABLE_MODEL)
          .rulingOut(
              Capability.INDEPENDENT_UPDATES,
              Capability.INDIVIDUAL_UPDATES,
              Capability.SCALABLE_UPDATES,
              Capability.READABLE_UPDATES);

  private PrivacyDeclarations() {}

  /** Encryption in slices, where error feedback keeps the changes that have to wait. */
  public static Declaration ofEncryptedSlices() {
    Declaration whole = of(Protection.Kind.ENCRYPTED);
    Set<Capability> needs = EnumSet.copyOf(whole.needs());
    needs.remove(Capability.INDEPENDENT_UPDATES);
    return new Declaration(needs, whole.rulesOut());
  }

  public static Declaration of(Protection.Kind kind) {
    return switch (kind) {
      case PLAIN, SEALED -> Declaration.NONE;
      case MASKED -> HIDDEN.needing(Capability.SYNCHRONOUS);
      // The server only adds ciphertexts to the model, and never calls the rule or the optimizer.
      case ENCRYPTED ->
          HIDDEN
              .needing(Capability.ALL_ELEMENTS, Capability.WEIGHTED_MEAN, Capability.ADDITIVE_STEP)
              .rulingOut(Capability.READABLE_MODEL);
    };
  }

  public static Declaration of(Noise.By by) {
    Declaration own =
        switch (by) {
          case JOB -> SUM_ONLY.needing(Capability.NORM_PRESERVING, Capability.READABLE_MODEL);
          case CLIENTS -> SUM_ONLY.needing(Capability.FLOAT32);
          case TRAINING -> Declaration.NONE.needing(Capability.PER_SAMPLE_LOSS);
        };
    // A factor would be computed from metrics that have no noise.
    return own.needing(Capability.PLAIN_TRAINING)
        .rulingOut(Capability.EVALUATION, Capability.SCALABLE_UPDATES);
  }
}
