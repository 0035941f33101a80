// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message.type;

import anabranch.udf.message.Layout;
import anabranch.udf.message.NewerStateException;
import java.io.IOException;
import java.util.Objects;
import org.apache.flink.api.common.typeutils.TypeSerializer;
import org.apache.flink.api.common.typeutils.TypeSerializerSchemaCompatibility;
import org.apache.flink.api.common.typeutils.TypeSerializerSnapshot;
import org.apache.flink.api.common.typeutils.base.array.BytePrimitiveArraySerializer;
import org.apache.flink.core.memory.DataInputView;
import org.apache.flink.core.memory.DataOutputView;

/**
 * Writes messages by their {@link Layout}. Nobody changes a message, so copies are the object
 * itself: a payload that lies in heap state is not copied while a snapshot is being written.
 *
 * @param <T> a record, or a sealed interface of records
 */
public final class MessageSerializer<T> extends TypeSerializer<T> {

  private static final long serialVersionUID = 1L;

  private final Class<T> type;
  private transient Layout<T> layout;

  /**
   * @throws IllegalArgumentException if the type has no layout
   */
  public MessageSerializer(Class<T> type) {
    this.type = type;
    this.layout = Layout.of(type);
  }

  private Layout<T> layout() {
    if (layout == null) {
      layout = Layout.of(type);
    }
    return layout;
  }

  @Override
  public void serialize(T message, DataOutputView out) throws IOException {
    layout().write(Objects.requireNonNull(message, "message"), out);
  }

  @Override
  public T deserialize(DataInputView in) throws IOException {
    return layout().read(in);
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
  public boolean isImmutableType() {
    return true;
  }

  @Override
  public TypeSerializer<T> duplicate() {
    return this;
  }

  @Override
  public T copy(T from) {
    return from;
  }

  @Override
  public T copy(T from, T reuse) {
    return from;
  }

  /** There is no empty message; Flink uses the instance only as a target to read into. */
  @Override
  public T createInstance() {
    return null;
  }

  @Override
  public int getLength() {
    return -1;
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof MessageSerializer<?> that && type == that.type;
  }

  @Override
  public int hashCode() {
    return type.getName().hashCode();
  }

  @Override
  public TypeSerializerSnapshot<T> snapshotConfiguration() {
    return new Snapshot<>(type);
  }

  /**
   * What a savepoint keeps of this serializer: the name of the type, whose layout grows by itself.
   *
   * @param <T> as above
   */
  public static final class Snapshot<T> implements TypeSerializerSnapshot<T> {

    private Class<T> type;

    /** For Flink, which reads the type then. */
    public Snapshot() {}

    private Snapshot(Class<T> type) {
      this.type = type;
    }

    @Override
    public int getCurrentVersion() {
      return 1;
    }

    @Override
    public void writeSnapshot(DataOutputView out) throws IOException {
      out.writeUTF(type.getName());
    }

    @Override
    @SuppressWarnings("unchecked")
    public void readSnapshot(int version, DataInputView in, ClassLoader loader) throws IOException {
      if (version > getCurrentVersion()) {
        throw new NewerStateException("a serializer has version " + version);
      }
      String name = in.readUTF();
      try {
        type = (Class<T>) Class.forName(name, false, loader);
      } catch (ClassNotFoundException e) {
        throw new NewerStateException("there is no " + name + ": state written by another release");
      }
    }

    @Override
    public TypeSerializer<T> restoreSerializer() {
      return new MessageSerializer<>(type);
    }

    @Override
    public TypeSerializerSchemaCompatibility<T> resolveSchemaCompatibility(
        TypeSerializerSnapshot<T> older) {
      // Flink's own serializer of byte arrays writes the same bytes.
      boolean sameBytes =
          type == byte[].class
              && BytePrimitiveArraySerializer.INSTANCE.equals(older.restoreSerializer());
      return sameBytes || older instanceof Snapshot<T> that && type == that.type
          ? TypeSerializerSchemaCompatibility.compatibleAsIs()
          : TypeSerializerSchemaCompatibility.incompatible();
    }
  }
}
