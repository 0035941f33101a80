// SPDX-License-Identifier: Apache-2.0
package anabranch.fuzz;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.BF16;
import anabranch.protocol.codec.SegmentUpdate;
import java.util.stream.Stream;

class BF16FuzzTest extends CodeFuzzTest {

  static Stream<byte[]> seeds() {
    return Codes.floats(new BF16());
  }

  @Override
  int length(FuzzInput input) {
    return Codes.lengthOfAll(input);
  }

  @Override
  SegmentUpdate update(FuzzInput input, Bytes payload) {
    return Codes.values(input, new BF16(), payload);
  }
}
