// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.udf.aggregation.Bands;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.aggregation.rule.WeightedMean;
import anabranch.udf.message.type.SumsSerializer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.core.memory.DataInputDeserializer;
import org.junit.jupiter.api.Test;

class ReleasedBandSumsTest {
  @Test
  void storedBandsGiveTheMeanOfTheirUpdate() throws IOException {
    byte[] stored =
        Files.readAllBytes(Path.of("src/test/resources/releases/e8369d43/band-sums.bin"));
    BandSums sums =
        new BandSums(
            new Bands(51, true),
            SumsSerializer.INSTANCE.deserialize(new DataInputDeserializer(stored)));
    double[] mean = new double[3];
    sums.addToMean(
        new WeightedMean(), new long[1][3], 0, 3, 5, new FixedPointGrid(-46).unit(), mean);
    assertThat(mean).containsExactly(1e11f, 1e-12f, -3e20f);
  }
}
