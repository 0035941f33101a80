// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import static anabranch.protocol.codec.Updates.dense;
import static anabranch.protocol.codec.Updates.hex;
import static anabranch.protocol.codec.Updates.indexOnly;
import static anabranch.protocol.codec.Updates.refusal;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import java.util.Arrays;
import java.util.List;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Test;

/** What no encoder writes, beside the vectors that {@link CodecVectorsTest} has refused. */
class HostileUpdateTest {

  private static final IndexCode DENSE = new Dense();
  private static final IndexCode BITMAP = new Bitmap();

  /** A run of ones as long as a record allows leads to no loop over what it declares. */
  @Test
  void riceStreamIsNoLongerThanItsGapsAllow() {
    Bytes bomb = hex("ff".repeat(100_000));
    assertThat(refusal(indexOnly(new Rice(0), 1, bomb), 131_072)).isEqualTo(Reason.UNARY);
  }

  @Test
  void valuesReachTheBoundAndNotBeyond() {
    float bound = 1 << Updates.MAX_EXPONENT;
    for (int position = 0; position < 40; position++) {
      float[] values = new float[40];
      for (float allowed : new float[] {bound, -bound, 0, -0f, Float.MIN_VALUE}) {
        values[position] = allowed;
        assertThat(refusal(float32(values), 40)).isNull();
      }
      for (float beyond : new float[] {Math.nextUp(bound), -Math.nextUp(bound)}) {
        values[position] = beyond;
        assertThat(refusal(float32(values), 40)).isEqualTo(Reason.MAGNITUDE);
      }
    }
  }

  @Test
  void widestBoundAcceptsEveryFiniteFloatAndNothingElse() throws MalformedUpdateException {
    DecodedSegment decoded = new DecodedSegment();
    float[] extremes = {0x1p127f, Math.nextUp(0x1p127f), Float.MAX_VALUE, -Float.MAX_VALUE};

    SegmentDecoder.decode(float32(extremes), 4, SegmentDecoder.EVERY_FINITE, decoded);

    assertThat(Arrays.copyOf(decoded.values(), 4)).containsExactly(extremes);
    for (float other : new float[] {Float.POSITIVE_INFINITY, Float.NEGATIVE_INFINITY, Float.NaN}) {
      SegmentUpdate update = float32(new float[] {other});
      assertThatThrownBy(
              () -> SegmentDecoder.decode(update, 1, SegmentDecoder.EVERY_FINITE, decoded))
          .isInstanceOf(MalformedUpdateException.class);
    }
  }

  private static SegmentUpdate float32(float[] values) {
    return dense(new F32(), values.length, Bytes.of(new F32().encode(values, 0, values.length)));
  }

  @Test
  void aRefusalLeavesNothingDecoded() throws MalformedUpdateException {
    DecodedSegment decoded = new DecodedSegment();
    SegmentDecoder.decode(indexOnly(DENSE, 16, Bytes.EMPTY), 16, 0, decoded);
    assertThat(decoded.count()).isEqualTo(16);
    assertThatThrownBy(
            () -> SegmentDecoder.decode(indexOnly(BITMAP, 3, hex("0942")), 16, 0, decoded))
        .isInstanceOf(MalformedUpdateException.class)
        .hasMessage("bitmap: 4 bits are set, count is 3");
    assertThat(decoded.count()).isZero();
    assertThat(decoded.dense()).isFalse();
  }

  @Test
  void refusedCountOrValueLeavesNothingOfTheUpdateBefore() throws MalformedUpdateException {
    DecodedSegment decoded = new DecodedSegment();
    SegmentUpdate valid = float32(new float[] {1, 1});
    for (float[] values : new float[][] {{1, 1, 1}, {1, 2}, {1, Float.NaN}}) {
      SegmentUpdate refused = float32(values);
      List<ThrowingCallable> calls =
          List.of(
              () -> SegmentDecoder.decode(refused, 2, 0, decoded),
              () -> SegmentDecoder.check(refused, 2, 0, decoded),
              () -> SegmentDecoder.squaredNorm(refused, 2, 0, decoded));
      for (ThrowingCallable call : calls) {
        SegmentDecoder.decode(valid, 2, 0, decoded);

        assertThatThrownBy(call).isInstanceOf(MalformedUpdateException.class);

        assertThat(decoded.count()).isZero();
        assertThat(decoded.dense()).isFalse();
      }
    }
  }

  @Test
  void lengthAndBoundComeFromTheManifestSoTheirFaultsAreOurs() {
    SegmentUpdate update = indexOnly(DENSE, 16, Bytes.EMPTY);
    DecodedSegment into = new DecodedSegment();
    for (int length : new int[] {0, -1, 131_073}) {
      assertThatThrownBy(() -> SegmentDecoder.decode(update, length, 0, into))
          .isInstanceOf(IllegalArgumentException.class);
    }
    for (int exponent : new int[] {-127, SegmentDecoder.EVERY_FINITE + 1}) {
      assertThatThrownBy(() -> SegmentDecoder.decode(update, 16, exponent, into))
          .isInstanceOf(IllegalArgumentException.class);
    }
  }
}
