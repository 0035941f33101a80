// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message.type;

import anabranch.udf.message.Fields;
import anabranch.udf.message.NewerStateException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import org.apache.flink.api.common.typeutils.base.TypeSerializerSingleton;
import org.apache.flink.core.memory.DataInputView;
import org.apache.flink.core.memory.DataOutputView;

/**
 * Base of the serializers of arrays of one length that are changed in place while they lie in
 * state, so that unlike the messages they are really copied. Each array is written in one piece.
 *
 * @param <T> the arrays
 */
abstract class InPlaceSerializer<T> extends TypeSerializerSingleton<T> {

  private static final int FORMAT = 0;

  /** Far more than any rule, optimizer or set of magnitude bands keeps. */
  private static final int MAX_ARRAYS = 4096;

  abstract int arrays(T value);

  abstract int length(T value);

  /** So many zeros. */
  abstract T zeros(int arrays, int length);

  abstract int elementBytes();

  abstract void put(T value, int array, ByteBuffer into);

  abstract void get(T value, int array, ByteBuffer from);

  @Override
  public final void serialize(T value, DataOutputView out) throws IOException {
    out.writeByte(FORMAT);
    out.writeInt(arrays(value));
    out.writeInt(length(value));
    for (int array = 0; array < arrays(value); array++) {
      byte[] bytes = new byte[length(value) * elementBytes()];
      put(value, array, ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN));
      out.write(bytes);
    }
  }

  @Override
  public final T deserialize(DataInputView in) throws IOException {
    int format = in.readByte();
    if (format != FORMAT) {
      throw new NewerStateException(
          "arrays of format %d: state written by a newer release".formatted(format));
    }
    int arrays = in.readInt();
    int length = in.readInt();
    if (arrays < 0 || arrays > MAX_ARRAYS) {
      throw new IOException("%d arrays in one value".formatted(arrays));
    }
    // The first array is read before the value is allocated, because its length may be damaged.
    int size = Math.multiplyExact(length, elementBytes());
    byte[] bytes = Fields.readFully(in, size);
    T value = zeros(arrays, length);
    for (int array = 0; array < arrays; array++) {
      if (array > 0) {
        in.readFully(bytes);
      }
      get(value, array, ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN));
    }
    return value;
  }

  @Override
  public final T copy(T value, T reuse) {
    return copy(value);
  }

  @Override
  public final void copy(DataInputView in, DataOutputView out) throws IOException {
    serialize(deserialize(in), out);
  }

  @Override
  public final T deserialize(T reuse, DataInputView in) throws IOException {
    return deserialize(in);
  }

  @Override
  public final T createInstance() {
    return zeros(0, 0);
  }

  @Override
  public final boolean isImmutableType() {
    return false;
  }

  @Override
  public final int getLength() {
    return -1;
  }
}
