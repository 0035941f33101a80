// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class MaskedParametersTest {
  private static final long[] WEIGHTS = {1, 40, 41, 5_000_000};
  private static final long TOTAL = LongStream.of(WEIGHTS).sum();

  private static Segment segment(int length) {
    return new Segment(0, 0, Role.PARAMETER, 0, length);
  }

  private static MaskedParameters encoding(int length) {
    return new MaskedParameters(segment(length), new MaskedParameters.Terms(TOTAL, 64, false));
  }

  private static int[] all(int length) {
    return IntStream.range(0, length).toArray();
  }

  private static double[] meanOf(float[][] changes) {
    int length = changes[0].length;
    MaskedParameters encoding = encoding(length);
    long[][] sum = encoding.newSum(length);
    for (int site = 0; site < changes.length; site++) {
      Bytes payload =
          encoding.encode(changes[site], WEIGHTS[site], new byte[] {(byte) site}, List.of(), 1);
      encoding.addUpdate(sum, payload, all(length), 1);
    }
    return Arrays.stream(encoding.open(sum).orElseThrow()).map(total -> total / TOTAL).toArray();
  }

  @ParameterizedTest
  @CsvSource({
    "7, 1e-15",
    "7, 3e-7",
    "7, 4000",
    "7, 1e12",
    "5000, 3e-7",
    "5000, 0.02",
    "5000, 4000"
  })
  void givesTheWeightedMeanOfUnequalSites(int length, double scale) {
    Random random = new Random(1);
    float[][] changes = new float[WEIGHTS.length][length];
    double[] expected = new double[length];
    for (int site = 0; site < WEIGHTS.length; site++) {
      for (int i = 0; i < length; i++) {
        changes[site][i] = (float) (scale * random.nextGaussian());
        expected[i] += (double) changes[site][i] * WEIGHTS[site] / TOTAL;
      }
    }
    assertThat(meanOf(changes)).containsExactly(expected, within(1e-4 * scale));
  }

  @ParameterizedTest
  @CsvSource({"7, 0x1p42", "7, -0x1p42", "5000, 0x1p15", "5000, -0x1p15"})
  void theSumDoesNotWrapAroundAtTheEndOfTheRange(int length, float change) {
    assertThat(Math.scalb(1f, encoding(length).maxExponent())).isEqualTo(Math.abs(change));
    float[][] changes = new float[WEIGHTS.length][length];
    Arrays.stream(changes).forEach(site -> Arrays.fill(site, change));
    assertThat(floats(meanOf(changes))).containsOnly(change);
  }

  @Test
  void anUpdateThatIsTakenBackLeavesNoTraceAndAMaskThatStaysIsNoticed() {
    MaskedParameters encoding = encoding(3);
    long[][] sum = encoding.newSum(3);
    encoding.addUpdate(
        sum, encoding.encode(new float[] {1, 0, -2}, 5, new byte[1], List.of(), 1), all(3), 1);
    Bytes masked = encoding.encode(new float[] {3, 4, 5}, 5, new byte[1], List.of(new byte[32]), 1);
    encoding.addUpdate(sum, masked, all(3), 1);
    assertThat(encoding.open(sum)).isEmpty();
    encoding.addUpdate(sum, masked, all(3), -1);
    assertThat(floats(encoding.open(sum).orElseThrow())).containsExactly(5, 0, -10);
  }

  @Test
  void theLowDigitsOfASumDoNotShowAFarSmallerSite() {
    float[][] changes = new float[WEIGHTS.length][1000];
    Arrays.fill(changes[0], 0x1p-10f);
    Arrays.fill(changes[3], 1);
    // The heavy site's float32 can be read off the mean. What remains must not be the light one's.
    double[] rest = Arrays.stream(meanOf(changes)).map(mean -> mean * TOTAL - WEIGHTS[3]).toArray();
    assertThat(Arrays.stream(rest).filter(each -> Math.abs(each / 0x1p-10 - 1) < 0.5).count())
        .isLessThan(20);
  }

  @Test
  void theLongestSegmentFitsARecordWithRoomForMetrics() {
    assertThat(MaskedParameters.payloadBytes(segment(131_072), 131_072))
        .isLessThan(Records.MAX_BYTES - 15_000);
  }

  private static float[] floats(double[] values) {
    float[] rounded = new float[values.length];
    IntStream.range(0, values.length).forEach(i -> rounded[i] = (float) values[i]);
    return rounded;
  }
}
