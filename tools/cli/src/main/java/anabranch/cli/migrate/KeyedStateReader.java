// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.migrate;

import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.regex.Pattern;
import org.apache.flink.api.common.typeutils.base.IntSerializer;
import org.apache.flink.core.fs.FSDataInputStream;
import org.apache.flink.core.memory.DataInputView;
import org.apache.flink.core.memory.DataInputViewStreamWrapper;
import org.apache.flink.runtime.state.FullSnapshotUtil;
import org.apache.flink.runtime.state.KeyGroupsStateHandle;
import org.apache.flink.runtime.state.KeyedBackendSerializationProxy;
import org.apache.flink.runtime.state.KeyedStateHandle;
import org.apache.flink.runtime.state.SavepointKeyedStateHandle;
import org.apache.flink.runtime.state.SnappyStreamCompressionDecorator;
import org.apache.flink.runtime.state.StreamCompressionDecorator;
import org.apache.flink.runtime.state.UncompressedStreamCompressionDecorator;
import org.apache.flink.runtime.state.metainfo.StateMetaInfoSnapshot;

/**
 * Reads keyed state in Flink's canonical savepoint format and its heap checkpoint format. Flink's
 * own readers need the serializer classes of release 7e029bc, which no longer exist.
 */
final class KeyedStateReader {
  private static final Pattern OLD_SERIALIZER =
      Pattern.compile("anabranch\\.udf\\.message\\.type\\.\\w+Serializer\\$Snapshot");

  private KeyedStateReader() {}

  static void read(KeyedStateHandle state, LegacyValues into) throws IOException {
    if (!(state instanceof KeyGroupsStateHandle handle)) {
      throw new IOException("it is in the native format of RocksDB or another state backend");
    }
    try (FSDataInputStream file = handle.openInputStream()) {
      KeyedBackendSerializationProxy<Integer> header =
          new KeyedBackendSerializationProxy<>(KeyedStateReader.class.getClassLoader());
      header.read(withoutOldSerializers(new DataInputViewStreamWrapper(file)));
      List<String> names =
          header.getStateMetaInfoSnapshots().stream().map(StateMetaInfoSnapshot::getName).toList();
      StreamCompressionDecorator compression =
          header.isUsingKeyGroupCompression()
              ? SnappyStreamCompressionDecorator.INSTANCE
              : UncompressedStreamCompressionDecorator.INSTANCE;
      boolean canonical = handle instanceof SavepointKeyedStateHandle;
      for (int group : handle.getKeyGroupRange()) {
        long offset = handle.getOffsetForKeyGroup(group);
        if (offset == 0) {
          continue;
        }
        file.seek(offset);
        if (!canonical && new DataInputStream(file).readInt() != group) {
          throw new IOException("key group %d is not at its offset".formatted(group));
        }
        try (DataInputStream in = new DataInputStream(compression.decorateWithCompression(file))) {
          if (canonical) {
            readCanonical(in, names, into);
          } else {
            readHeap(in, names, into);
          }
        }
      }
    }
  }

  /** Entries are a key and a value with their lengths. A flag in the key ends a state. */
  private static void readCanonical(DataInputStream in, List<String> names, LegacyValues into)
      throws IOException {
    int state = in.readUnsignedShort();
    while (state != FullSnapshotUtil.END_OF_KEY_GROUP_MARK) {
      byte[] key = in.readNBytes(in.readInt());
      byte[] value = in.readNBytes(in.readInt());
      // With at most 128 key groups, one byte for the group precedes the key.
      into.read(
          names.get(state),
          ByteBuffer.wrap(key).getInt(1),
          new DataInputStream(new ByteArrayInputStream(value)));
      if (FullSnapshotUtil.hasMetaDataFollowsFlag(key)) {
        state = in.readUnsignedShort();
      }
    }
  }

  /** Each state has its id, its number of entries, and a namespace, key and value for each. */
  private static void readHeap(DataInputStream in, List<String> names, LegacyValues into)
      throws IOException {
    for (int i = 0; i < names.size(); i++) {
      String state = names.get(in.readUnsignedShort());
      for (int entries = in.readInt(); entries > 0; entries--) {
        in.readByte();
        if (!into.read(state, in.readInt(), in)) {
          LegacyValues.skip(state, in);
        }
      }
    }
  }

  /**
   * Only the state names are needed from the header. The old serializer snapshots have no content,
   * so Flink can parse each as its own snapshot without content.
   */
  private static DataInputView withoutOldSerializers(DataInputView in) {
    return (DataInputView)
        Proxy.newProxyInstance(
            DataInputView.class.getClassLoader(),
            new Class<?>[] {DataInputView.class},
            (proxy, method, arguments) -> {
              try {
                Object result = method.invoke(in, arguments);
                return result instanceof String name && OLD_SERIALIZER.matcher(name).matches()
                    ? IntSerializer.IntSerializerSnapshot.class.getName()
                    : result;
              } catch (InvocationTargetException e) {
                throw e.getCause();
              }
            });
  }
}
