// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.privacy.RingSum;
import anabranch.udf.message.Layout;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.stream.Stream;
import org.apache.flink.core.memory.DataInputDeserializer;
import org.junit.jupiter.api.Test;

class ReleasedRingSumTest {

  @Test
  void storedSumGivesItsValuesAndTheStoredExtent() throws IOException {
    List<String> lines =
        Files.readAllLines(Path.of("src/test/resources/releases/25a0af71/ring-sum.txt"));
    byte[] stored = HexFormat.of().parseHex(lines.get(0));
    long[] sum = Stream.of(lines.get(1).split(" ")).mapToLong(Long::parseLong).toArray();

    RingSum.Opened opened = RingSum.open(sum).orElseThrow();

    assertThat(opened.units()).containsExactly(40, -24, 0);
    assertThat(Layout.of(RingSum.Extent.class).read(new DataInputDeserializer(stored)))
        .isEqualTo(new RingSum.Extent(1 << 20, 3))
        .isEqualTo(opened.extent());
  }
}
