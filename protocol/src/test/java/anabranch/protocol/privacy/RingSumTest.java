// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.Hidden;
import java.io.ByteArrayOutputStream;
import java.util.Arrays;
import java.util.Random;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class RingSumTest {
  private static final int COUNT = 5003;
  private final Random random = new Random(1);

  /** Two sites' words with opposite masks. */
  private long[][] split(long[] total) {
    long[] first = random.longs(total.length).toArray();
    long[] second = new long[total.length];
    Arrays.setAll(second, i -> total[i] - first[i]);
    return new long[][] {first, second};
  }

  @Test
  void wideWordsHoldTheWholeRange() {
    long[] total = random.longs(COUNT + 1, -1000, 1000).toArray();
    total[0] = 1023L << 43;
    total[COUNT - 1] = -total[0];
    total[COUNT] = 0;
    long[][] sites = split(total);
    long[] sum = RingSum.newSum(COUNT);
    RingSum.add(sum, Hidden.pack(sites[0], 54), null, 1);
    assertThat(RingSum.open(sum)).as("without the second site").isEmpty();
    RingSum.add(sum, Hidden.pack(sites[1], 54), null, 1);
    RingSum.Opened opened = RingSum.open(sum).orElseThrow();
    assertThat(opened.units()).isEqualTo(Arrays.stream(total, 0, COUNT).asDoubleStream().toArray());
    assertThat(opened.extent()).isEqualTo(new RingSum.Extent(total[0], 0));
  }

  @Test
  void scaledWordsAreMultipliedByTheirStepAtTheirPositions() {
    long[][] values = split(new long[] {32_767, -32_767, 5});
    long[][] trailers = split(new long[] {0, 2, 2 * 40, 123_456, 7});
    long[] sum = RingSum.newSum(5);
    for (int site = 0; site < 2; site++) {
      ByteArrayOutputStream payload = new ByteArrayOutputStream();
      payload.writeBytes(Hidden.pack(values[site], 16).toArray());
      payload.writeBytes(Hidden.pack(trailers[site], 54).toArray());
      RingSum.add(sum, Bytes.of(payload.toByteArray()), new int[] {0, 2, 3}, 1);
    }
    RingSum.Opened opened = RingSum.open(sum).orElseThrow();
    assertThat(opened.units()).containsExactly(40 * 32_767, 0, -40 * 32_767, 200, 0);
    assertThat(opened.extent()).isEqualTo(new RingSum.Extent(123_456, 7));
  }

  @ParameterizedTest
  @ValueSource(ints = {8, 16, 27, 28, 31, 54})
  void addingInOneLoopReadsNothingBeyondThePayload(int bits) {
    for (int count : new int[] {0, 1, 2, 9, 1001}) {
      long[] numbers = random.longs(count, 0, 1L << bits).toArray();
      byte[] packed = Hidden.pack(numbers, bits).toArray();
      byte[] record = new byte[packed.length + 20];
      Arrays.fill(record, (byte) -1);
      System.arraycopy(packed, 0, record, 3, packed.length);
      long[] sum = new long[count + 12];
      Hidden.addTo(sum, null, new Bytes(record, 3, packed.length), sum.length, bits, -1);
      assertThat(sum)
          .isEqualTo(Arrays.copyOf(LongStream.of(numbers).map(n -> -n).toArray(), sum.length));
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {3, 8, ScaledWords.MAX_SITES})
  void aStepLeavesEachSiteFourTimesThePeakAndLittleMore(int sites) {
    assertThat(ScaledWords.code(0, sites)).isZero();
    for (long peak = 1 << 20; peak <= 1L << 53; peak += peak / 7) {
      int code = ScaledWords.code(peak, sites);
      assertThat(code).isBetween(1, 255);
      assertThat(ScaledWords.step(code) * 32_767.0 / sites / peak).isBetween(4.0, 5.01);
    }
  }
}
