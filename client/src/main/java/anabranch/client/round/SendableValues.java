// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.InfiniteBuffers;
import anabranch.protocol.codec.Quantization;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Tensor;
import java.util.Arrays;

/** Checks that trained values can be sent as they are, and names the tensor if they cannot. */
final class SendableValues {
  private static final float LARGEST_F16 = 65504;

  private SendableValues() {}

  /**
   * A buffer segment's values in the form in which they are sent.
   *
   * @param before the block as it was received
   * @param after the block after training
   * @throws UnsendableUpdateException if training has left a NaN or a new infinity
   */
  static float[] ofBuffer(ModelManifest manifest, Segment segment, float[] before, float[] after) {
    float[] values =
        Arrays.copyOfRange(after, segment.offset(), segment.offset() + segment.length());
    for (int i = 0; i < values.length; i++) {
      if (!Float.isFinite(values[i]) && values[i] != before[segment.offset() + i]) {
        throw notFinite(manifest.tensorAt(segment, i));
      }
    }
    return InfiniteBuffers.saturated(values);
  }

  /**
   * @param values what is to be encoded for the segment, from the front
   * @throws UnsendableUpdateException if one is not finite, or would be clamped by the encoding
   */
  static void requireEncodable(
      ModelManifest manifest, Segment segment, float[] values, EncodingSettings encoding) {
    // With error feedback the clamped part is sent in later rounds.
    boolean clamps =
        encoding.quantization().value() == Quantization.Value.F16 && !encoding.errorFeedback();
    float limit = clamps ? LARGEST_F16 : Float.MAX_VALUE;
    for (int i = 0; i < segment.length(); i++) {
      if (!(Math.abs(values[i]) <= limit)) {
        Tensor tensor = manifest.tensorAt(segment, i);
        throw Float.isFinite(values[i])
            ? new UnsendableUpdateException(
                "tensor '%s' has a value beyond ±65504, the range of float16: choose another encoding.preset"
                    .formatted(tensor.name()))
            : notFinite(tensor);
      }
    }
  }

  private static UnsendableUpdateException notFinite(Tensor tensor) {
    return new UnsendableUpdateException(
        "tensor '%s' has NaN or infinite values after training: check the data, or lower training.learning-rate"
            .formatted(tensor.name()));
  }
}
