// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Tensor;
import java.util.regex.Pattern;

/**
 * Refuses buffers that say a variance below 0. A layer divides by the root of the mean of all: one
 * client could make whatever the model says NaN.
 */
final class Variances {

  /** What PyTorch, DJL and Keras call them. */
  private static final Pattern NAME =
      Pattern.compile(".*(running_?var|moving_variance)", Pattern.CASE_INSENSITIVE);

  private final ModelManifest manifest;

  Variances(ModelManifest manifest) {
    this.manifest = manifest;
  }

  /**
   * @param segment of buffers
   * @param values that an update has for it
   */
  void check(Segment segment, DecodedSegment values) throws MalformedUpdateException {
    for (Tensor tensor : manifest.blocks().get(segment.block()).tensors()) {
      if (tensor.role() == Role.BUFFER && NAME.matcher(tensor.name()).matches()) {
        int from = tensor.offset() - segment.offset();
        check(segment, tensor, values, from, from + tensor.size());
      }
    }
  }

  private static void check(Segment segment, Tensor tensor, DecodedSegment values, int from, int to)
      throws MalformedUpdateException {
    boolean dense = values.dense();
    int end = dense ? Math.min(to, values.count()) : values.count();
    for (int i = dense ? Math.max(0, from) : 0; i < end; i++) {
      int element = dense ? i : values.indices()[i];
      if (element >= from && element < to && values.values()[i] < 0) {
        throw new MalformedUpdateException(
            Reason.MAGNITUDE,
            "segment %d: tensor '%s' has a negative variance"
                .formatted(segment.index(), tensor.name()));
      }
    }
  }
}
