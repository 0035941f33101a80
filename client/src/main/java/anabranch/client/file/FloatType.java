// SPDX-License-Identifier: Apache-2.0
package anabranch.client.file;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.BF16;
import anabranch.protocol.codec.F16;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.ValueCode;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.Optional;

/** Types of floating-point numbers, by the names of safetensors. All are little-endian. */
enum FloatType {
  F64(null, Double.BYTES),
  F32(new F32(), Float.BYTES),
  F16(new F16(), Short.BYTES),
  BF16(new BF16(), Short.BYTES);

  private final ValueCode code;
  private final int bytes;

  FloatType(ValueCode code, int bytes) {
    this.code = code;
    this.bytes = bytes;
  }

  /** Empty for integers, truth values and whatever else there is. */
  static Optional<FloatType> named(String dtype) {
    return Arrays.stream(values()).filter(type -> type.name().equals(dtype)).findFirst();
  }

  /** Of a value. */
  int bytes() {
    return bytes;
  }

  /** The bytes of some values, rounded to the nearest. */
  byte[] encode(float[] values, int from, int count) {
    if (code != null) {
      byte[] encoded = code.encode(values, from, count);
      if (bytes == Short.BYTES) {
        restoreInfinities(encoded, values, from);
      }
      return encoded;
    }
    ByteBuffer doubles = ByteBuffer.allocate(bytes * count).order(ByteOrder.LITTLE_ENDIAN);
    for (int i = 0; i < count; i++) {
      doubles.putDouble(values[from + i]);
    }
    return doubles.array();
  }

  /** The codes of updates saturate, but a file must keep the infinities of an attention mask. */
  private void restoreInfinities(byte[] encoded, float[] values, int from) {
    ByteBuffer halves = ByteBuffer.wrap(encoded).order(ByteOrder.LITTLE_ENDIAN);
    for (int at = 0; at < encoded.length; at += bytes) {
      if (Float.isInfinite(values[from + at / bytes])) {
        // In both types, infinity follows the largest finite value.
        halves.putShort(at, (short) (halves.getShort(at) + 1));
      }
    }
  }

  /** The values of some bytes, rounded to the nearest. */
  float[] decode(byte[] encoded) {
    float[] values = new float[encoded.length / bytes];
    if (code != null) {
      code.decode(Bytes.of(encoded), values.length, values);
      return values;
    }
    ByteBuffer doubles = ByteBuffer.wrap(encoded).order(ByteOrder.LITTLE_ENDIAN);
    for (int i = 0; i < values.length; i++) {
      values[i] = (float) doubles.getDouble();
    }
    return values;
  }
}
