// SPDX-License-Identifier: Apache-2.0
package anabranch.fuzz;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.Rice;
import anabranch.protocol.codec.SegmentUpdate;
import java.util.stream.Stream;

class RiceFuzzTest extends CodeFuzzTest {

  static Stream<byte[]> seeds() {
    return GoldenVectors.indices("riceHex", "RICE").map(FuzzInput::toBytes);
  }

  @Override
  SegmentUpdate update(FuzzInput input, Bytes payload) {
    return Codes.index(input, new Rice((int) input.first()), payload);
  }
}
