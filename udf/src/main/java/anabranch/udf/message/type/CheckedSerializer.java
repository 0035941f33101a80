// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message.type;

import anabranch.udf.message.NewerStateException;
import anabranch.udf.state.SpillFile;
import anabranch.udf.state.ValueFiles;
import java.io.IOException;
import java.io.StreamCorruptedException;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import java.util.zip.CheckedOutputStream;
import org.apache.flink.api.common.typeutils.TypeSerializer;
import org.apache.flink.api.common.typeutils.TypeSerializerSchemaCompatibility;
import org.apache.flink.api.common.typeutils.TypeSerializerSnapshot;
import org.apache.flink.api.java.typeutils.runtime.DataInputViewStream;
import org.apache.flink.api.java.typeutils.runtime.DataOutputViewStream;
import org.apache.flink.core.memory.DataInputDeserializer;
import org.apache.flink.core.memory.DataInputView;
import org.apache.flink.core.memory.DataInputViewStreamWrapper;
import org.apache.flink.core.memory.DataOutputSerializer;
import org.apache.flink.core.memory.DataOutputView;
import org.apache.flink.core.memory.DataOutputViewStreamWrapper;

/**
 * Appends a CRC32C to each value in state. Flink's checkpoints have no checksums, so a flipped bit
 * would otherwise enter the model unnoticed. State without checksums is migrated on restore.
 *
 * <p>Heap state may hold a {@link SpillFile.Value} in place of a value. The bytes are the same,
 * unless they go to {@link ValueFiles}. Then an empty array takes their place, followed by the
 * complement of its checksum and by their address.
 *
 * @param <T> the type of the values
 */
public final class CheckedSerializer<T> extends TypeSerializer<T> {

  private static final long serialVersionUID = 1L;

  private static final int BUFFER_BYTES = 1 << 16;

  private final TypeSerializer<T> values;

  public CheckedSerializer(TypeSerializer<T> values) {
    this.values = values;
  }

  @Override
  public void serialize(T value, DataOutputView out) throws IOException {
    ValueFiles.Address address = ValueFiles.store(value, () -> encode(value));
    if (address == null) {
      out.writeInt(write(SpillFile.load(value), out));
    } else {
      out.writeInt(~write(((SpillFile.Value) value).empty(), out));
      ValueAddresses.write(address, out);
    }
  }

  private ValueFiles.Encoded encode(T value) throws IOException {
    DataOutputSerializer out = new DataOutputSerializer(BUFFER_BYTES);
    int checksum = write(SpillFile.load(value), out);
    out.writeInt(checksum);
    return new ValueFiles.Encoded(out.getSharedBuffer(), out.length(), checksum);
  }

  /** Returns the checksum. */
  @SuppressWarnings("unchecked")
  private int write(Object value, DataOutputView out) throws IOException {
    CRC32C checksum = new CRC32C();
    values.serialize(
        (T) value,
        new DataOutputViewStreamWrapper(
            new CheckedOutputStream(new DataOutputViewStream(out), checksum)));
    return (int) checksum.getValue();
  }

  @Override
  @SuppressWarnings("unchecked")
  public T deserialize(DataInputView in) throws IOException {
    CRC32C checksum = new CRC32C();
    T value;
    try {
      value =
          values.deserialize(
              new DataInputViewStreamWrapper(
                  new CheckedInputStream(new DataInputViewStream(in), checksum)));
    } catch (OutOfMemoryError e) {
      // The stack trace distinguishes a full heap from a damaged length, and the JVM may omit it.
      throw e.getStackTrace().length > 0 ? e : new OutOfMemoryError(e.getMessage());
    }
    int stored = in.readInt();
    if (stored == ~(int) checksum.getValue() && isEmptyArray(value)) {
      return deserialize(new DataInputDeserializer(ValueAddresses.read(in)));
    }
    if (stored != (int) checksum.getValue()) {
      throw new StreamCorruptedException("a stored value does not match its checksum");
    }
    return (T) SpillFile.restored(value);
  }

  private static boolean isEmptyArray(Object value) {
    return value instanceof float[] array && array.length == 0
        || value instanceof float[][] arrays && arrays.length == 0;
  }

  @Override
  public T deserialize(T reuse, DataInputView in) throws IOException {
    return deserialize(in);
  }

  @Override
  public void copy(DataInputView in, DataOutputView out) throws IOException {
    serialize(deserialize(in), out);
  }

  @Override
  public T copy(T from) {
    return from instanceof SpillFile.Value ? from : values.copy(from);
  }

  @Override
  public T copy(T from, T reuse) {
    return copy(from);
  }

  @Override
  public boolean isImmutableType() {
    return values.isImmutableType();
  }

  @Override
  public TypeSerializer<T> duplicate() {
    return new CheckedSerializer<>(values.duplicate());
  }

  @Override
  public T createInstance() {
    return values.createInstance();
  }

  @Override
  public int getLength() {
    return -1;
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof CheckedSerializer<?> that && values.equals(that.values);
  }

  @Override
  public int hashCode() {
    return values.hashCode();
  }

  @Override
  public TypeSerializerSnapshot<T> snapshotConfiguration() {
    return new Snapshot<>(values.snapshotConfiguration());
  }

  /**
   * The description of this serializer in a checkpoint. Its class name is stored.
   *
   * @param <T> the type of the values
   */
  public static final class Snapshot<T> implements TypeSerializerSnapshot<T> {

    private TypeSerializerSnapshot<T> values;

    /** Used by Flink before {@link #readSnapshot}. */
    public Snapshot() {}

    private Snapshot(TypeSerializerSnapshot<T> values) {
      this.values = values;
    }

    @Override
    public int getCurrentVersion() {
      return 1;
    }

    @Override
    public void writeSnapshot(DataOutputView out) throws IOException {
      TypeSerializerSnapshot.writeVersionedSnapshot(out, values);
    }

    @Override
    public void readSnapshot(int version, DataInputView in, ClassLoader loader) throws IOException {
      if (version > getCurrentVersion()) {
        throw new NewerStateException("the checksums have version " + version);
      }
      values = TypeSerializerSnapshot.readVersionedSnapshot(in, loader);
    }

    @Override
    public TypeSerializer<T> restoreSerializer() {
      return new CheckedSerializer<>(values.restoreSerializer());
    }

    @Override
    public TypeSerializerSchemaCompatibility<T> resolveSchemaCompatibility(
        TypeSerializerSnapshot<T> older) {
      TypeSerializerSchemaCompatibility<T> inner =
          values.resolveSchemaCompatibility(
              older instanceof Snapshot<T> that ? that.values : older);
      if (inner.isIncompatible()) {
        return inner;
      }
      return older instanceof Snapshot<T> && inner.isCompatibleAsIs()
          ? inner
          : TypeSerializerSchemaCompatibility.compatibleAfterMigration();
    }
  }
}
