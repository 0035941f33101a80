// SPDX-License-Identifier: Apache-2.0
package anabranch.fuzz;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.Seeded;
import anabranch.protocol.codec.SegmentUpdate;
import java.util.stream.Stream;

class SeededFuzzTest extends CodeFuzzTest {

  static Stream<byte[]> seeds() {
    return GoldenVectors.seededMasks().map(FuzzInput::toBytes);
  }

  /** Each element of the segment is drawn. */
  @Override
  int length(FuzzInput input) {
    return Math.min(FuzzInput.MOST_VALUES, input.length());
  }

  @Override
  SegmentUpdate update(FuzzInput input, Bytes payload) {
    return Codes.index(
        input, new Seeded(input.first(), Double.longBitsToDouble(input.second())), payload);
  }
}
