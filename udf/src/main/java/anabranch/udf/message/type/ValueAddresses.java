// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message.type;

import anabranch.udf.state.ValueFiles.Address;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.StreamCorruptedException;
import java.nio.ByteBuffer;
import java.util.Collection;
import java.util.UUID;
import java.util.concurrent.Callable;
import org.apache.flink.core.fs.FSDataInputStream;
import org.apache.flink.core.fs.Path;
import org.apache.flink.core.memory.DataInputView;
import org.apache.flink.core.memory.DataOutputView;

/**
 * Stores and follows the addresses of values in a checkpoint's {@link
 * anabranch.udf.state.ValueFiles}.
 */
public final class ValueAddresses {

  /** Flink restores heap state with serializers that it builds from the checkpoint alone. */
  private static final ThreadLocal<Collection<Path>> FOLDERS = new ThreadLocal<>();

  private ValueAddresses() {}

  /** Runs a restore of state from these folders, which may have been copied to any file system. */
  public static <R> R restore(Collection<Path> folders, Callable<R> restoring) throws Exception {
    FOLDERS.set(folders);
    try {
      return restoring.call();
    } finally {
      FOLDERS.remove();
    }
  }

  static void write(Address address, DataOutputView out) throws IOException {
    out.writeLong(address.file().getMostSignificantBits());
    out.writeLong(address.file().getLeastSignificantBits());
    out.writeLong(address.offset());
    out.writeInt(address.length());
    out.writeInt(address.checksum());
  }

  /** Reads an address, and returns the value's bytes, which end in their checksum. */
  static byte[] read(DataInputView in) throws IOException {
    Address address =
        new Address(
            new UUID(in.readLong(), in.readLong()), in.readLong(), in.readInt(), in.readInt());
    Path file = find(address.fileName());
    long size = file.getFileSystem().getFileStatus(file).getLen();
    if (address.offset() >= 0
        && address.length() >= Integer.BYTES
        && address.offset() <= size - address.length()) {
      try (FSDataInputStream stream = file.getFileSystem().open(file)) {
        stream.seek(address.offset());
        byte[] bytes = stream.readNBytes(address.length());
        if (ByteBuffer.wrap(bytes).getInt(bytes.length - Integer.BYTES) == address.checksum()) {
          return bytes;
        }
      }
    }
    throw new StreamCorruptedException(file + " lacks a value that the checkpoint refers to");
  }

  private static Path find(String name) throws IOException {
    Collection<Path> folders = FOLDERS.get();
    if (folders != null) {
      for (Path folder : folders) {
        Path file = new Path(folder, name);
        if (file.getFileSystem().exists(file)) {
          return file;
        }
      }
    }
    throw new FileNotFoundException(name + " is missing from the checkpoint's folder");
  }
}
