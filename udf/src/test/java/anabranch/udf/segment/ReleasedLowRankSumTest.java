// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.lowrank.LowRankSum;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import anabranch.udf.message.Layout;
import anabranch.udf.state.Places;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.flink.core.memory.DataInputDeserializer;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The expected values in the fixture were computed by the Python auditor. */
class ReleasedLowRankSumTest {
  private static final ModelManifest MANIFEST =
      Segmenter.manifest(
          "test",
          Map.of(),
          4,
          List.of(
              new BlockShape(
                  "block",
                  List.of(
                      new TensorShape("weight", List.of(66, 64), Role.PARAMETER),
                      new TensorShape("bias", List.of(6), Role.PARAMETER)))));

  static List<Path> fixtures() throws IOException {
    try (Stream<Path> files = Files.walk(Path.of("src/test/resources/releases"))) {
      return files.filter(file -> file.endsWith("low-rank-sum.txt")).toList();
    }
  }

  @ParameterizedTest
  @MethodSource("fixtures")
  void storedSumGivesItsMeanAndItsNextDirections(Path fixture) throws IOException {
    List<String> lines = Files.readAllLines(fixture);
    LowRankSum terms =
        Layout.of(LowRankSum.class)
            .read(new DataInputDeserializer(HexFormat.of().parseHex(lines.get(0))));
    Places.Value<Bytes> directions = Places.onHeap().value("directions", Bytes.class);
    directions.put(Bytes.of(HexFormat.of().parseHex(lines.get(1))));
    long[] sum = Stream.of(lines.get(2).split(" ")).mapToLong(Long::parseLong).toArray();
    double[] mean = new double[(int) MANIFEST.size()];

    new LowRankSegment(terms, MANIFEST, MANIFEST.segments().get(0))
        .open(new long[][] {sum}, 57, directions)
        .orElseThrow()
        .of(0, mean.length, mean);

    ByteBuffer bytes = ByteBuffer.allocate(Double.BYTES * mean.length);
    bytes.asDoubleBuffer().put(mean);
    assertThat(Digest.ofContent(bytes.array(), 0, bytes.capacity()).toHex())
        .isEqualTo(lines.get(3));
    assertThat(directions.get().toHex()).isEqualTo(lines.get(4));
  }
}
