// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.udf.round.update.PayloadLimit;
import java.util.List;

/** How large an update may be: what bounds the payloads that wait. */
public final class UpdateSize {

  private UpdateSize() {}

  /** Payload bytes of one segment: buffers travel as dense float32 whatever the encoding. */
  public static long most(ModelManifest manifest, Segment segment, EncodingSettings encoding) {
    return PayloadLimit.of(manifest, segment, encoding);
  }

  /** Payload bytes of an update of some blocks. */
  public static long most(ModelManifest manifest, List<Integer> blocks, EncodingSettings encoding) {
    return blocks.stream()
        .flatMap(block -> manifest.segmentsOf(block).stream())
        .mapToLong(segment -> most(manifest, segment, encoding))
        .sum();
  }
}
