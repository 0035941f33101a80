// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.state;

import java.io.File;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.stream.Stream;

/**
 * Writes the values of a {@link SpillFile} to files in a checkpoint's folder, so that the state
 * holds only their addresses. A file of an earlier checkpoint is included as a hard link. So a
 * checkpoint writes what has changed, and its folder is still complete by itself.
 */
public final class ValueFiles {

  private static final String PREFIX = "values-";

  /** Flink calls serializers with nothing but a stream. */
  private static final ThreadLocal<Snapshot> WRITING = new ThreadLocal<>();

  /** The newest come first. One whose checkpoint is aborted loses its folder. */
  private final Deque<Snapshot> written = new ConcurrentLinkedDeque<>();

  /**
   * Where a value is stored.
   *
   * @param checksum of the value, which ties the address to it
   */
  public record Address(UUID file, long offset, int length, int checksum) {

    /** The name of the file in the checkpoint's folder. */
    public String fileName() {
      return PREFIX + file;
    }
  }

  /** A value as a checkpoint stores it. */
  public record Encoded(byte[] bytes, int length, int checksum) {}

  /** Encodes a value that has no address yet. */
  public interface Encoder {
    Encoded encode() throws IOException;
  }

  /** Runs a snapshot whose spilled values go to files in this folder. */
  public <R> R write(Path folder, Callable<R> writing) throws Exception {
    written.removeIf(earlier -> !Files.isDirectory(earlier.folder));
    Snapshot snapshot = new Snapshot(Files.createDirectories(folder), written.peekFirst());
    WRITING.set(snapshot);
    R result;
    try (snapshot) {
      result = writing.call();
    } finally {
      WRITING.remove();
    }
    written.addFirst(snapshot);
    if (written.size() > 2) {
      written.pollLast();
    }
    return result;
  }

  /** The address of what state holds, or null if this thread's snapshot contains it directly. */
  public static Address store(Object held, Encoder encoder) throws IOException {
    Snapshot snapshot = WRITING.get();
    return snapshot != null && held instanceof SpillFile.Value value
        ? snapshot.store(value, encoder)
        : null;
  }

  /** The size of these files in a checkpoint's folder, which may be deleted meanwhile. */
  public static long size(Path folder) {
    File[] files = folder.toFile().listFiles((parent, name) -> name.startsWith(PREFIX));
    return files == null ? 0 : Stream.of(files).mapToLong(File::length).sum();
  }

  private static final class Snapshot implements AutoCloseable {
    private final Path folder;
    private final UUID ownFile = UUID.randomUUID();
    private final Map<SpillFile.Value, Address> addresses = new HashMap<>();
    private final Map<UUID, Long> usedBytes = new HashMap<>();
    private final Map<UUID, Boolean> linked = new HashMap<>();
    private Snapshot previous;
    private OutputStream out;

    Snapshot(Path folder, Snapshot previous) {
      this.folder = folder;
      this.previous = previous;
    }

    Address store(SpillFile.Value value, Encoder encoder) throws IOException {
      Address known = previous == null ? null : previous.addresses.get(value);
      Address address =
          known != null && linked.computeIfAbsent(known.file(), file -> link(known))
              ? known
              : append(encoder.encode());
      addresses.put(value, address);
      usedBytes.merge(address.file(), (long) address.length(), Long::sum);
      return address;
    }

    /** A file that is less than half used is left behind, which bounds the folder's size. */
    private boolean link(Address address) {
      Path file = previous.folder.resolve(address.fileName());
      try {
        if (2 * previous.usedBytes.get(address.file()) < Files.size(file)) {
          return false;
        }
        Files.createLink(folder.resolve(address.fileName()), file);
        return true;
      } catch (IOException | UnsupportedOperationException e) {
        // The file is gone, or the file system has no hard links. Its values are written again.
        return false;
      }
    }

    private Address append(Encoded value) throws IOException {
      Address address =
          new Address(
              ownFile, usedBytes.getOrDefault(ownFile, 0L), value.length(), value.checksum());
      if (out == null) {
        out = Files.newOutputStream(folder.resolve(address.fileName()));
      }
      out.write(value.bytes(), 0, value.length());
      return address;
    }

    @Override
    public void close() throws IOException {
      previous = null;
      if (out != null) {
        out.close();
      }
    }
  }
}
