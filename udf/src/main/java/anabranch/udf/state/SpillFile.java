// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.state;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.FloatBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import java.util.zip.CRC32C;

/**
 * A temporary file for the float arrays of heap state, which then holds only a {@link Value} for
 * each. Checkpoints contain the arrays themselves, so the file is never needed after a restart.
 *
 * <p>The operator's thread writes and releases values, and the threads of snapshots read them.
 */
public final class SpillFile implements AutoCloseable {

  /** Flink restores heap state with serializers that it builds from the checkpoint alone. */
  private static final ThreadLocal<SpillFile> RESTORING = new ThreadLocal<>();

  private final Path path;

  /** Not a channel, which would close when Flink interrupts an aborted snapshot. */
  private final RandomAccessFile file;

  /** Offsets of unused space by its length. A model's segments have few distinct lengths. */
  private final Map<Integer, Deque<Long>> unused = new HashMap<>();

  private final Deque<Snapshot> snapshots = new ArrayDeque<>();
  private long end;

  public SpillFile(Path folder) throws IOException {
    path = Files.createTempFile(folder, "anabranch-blocks-", ".tmp");
    file = new RandomAccessFile(path.toFile(), "rw");
    // Where an open file can be deleted, even a killed process leaves nothing behind.
    path.toFile().delete();
  }

  /** Runs a restore whose arrays go to this file. */
  public <R> R restore(Callable<R> restoring) throws Exception {
    RESTORING.set(this);
    try {
      return restoring.call();
    } finally {
      RESTORING.remove();
    }
  }

  /** What state holds for a value that this thread has just read from a checkpoint. */
  public static Object restored(Object value) throws IOException {
    SpillFile target = RESTORING.get();
    return target == null ? value : target.spill(value);
  }

  /** The value for what state holds. */
  public static Object load(Object held) throws IOException {
    return held instanceof Value value ? value.read() : held;
  }

  /** What state holds for a value: anything but float arrays stays as it is. */
  public Object spill(Object value) throws IOException {
    if (value instanceof float[] array) {
      return write(new float[][] {array}, false);
    }
    return value instanceof float[][] arrays ? write(arrays, true) : value;
  }

  /** Notes that state no longer holds something. Its space is reused once no snapshot needs it. */
  public void release(Object held) {
    if (held instanceof Value value) {
      if (snapshots.isEmpty()) {
        reuse(value);
      } else {
        snapshots.getLast().released().add(value);
      }
    }
  }

  /** Keeps the values that state holds now readable until {@code writing} is done. */
  public void snapshotBegan(Future<?> writing) {
    forgetWrittenSnapshots();
    snapshots.add(new Snapshot(writing, new ArrayList<>()));
  }

  /** The bytes that the file takes. */
  public long size() {
    return end;
  }

  /** Only from the oldest on, because a value may be in every snapshot before its release. */
  private void forgetWrittenSnapshots() {
    while (!snapshots.isEmpty() && snapshots.getFirst().writing().isDone()) {
      snapshots.removeFirst().released().forEach(this::reuse);
    }
  }

  private void reuse(Value value) {
    unused.computeIfAbsent(value.bytes, length -> new ArrayDeque<>()).add(value.offset);
  }

  private Value write(float[][] arrays, boolean nested) throws IOException {
    int[] lengths = Arrays.stream(arrays).mapToInt(array -> array.length).toArray();
    byte[] bytes = new byte[Float.BYTES * Arrays.stream(lengths).sum()];
    Arrays.stream(arrays).forEach(floats(bytes)::put);
    forgetWrittenSnapshots();
    Deque<Long> free = unused.get(bytes.length);
    long offset = free == null || free.isEmpty() ? end : free.remove();
    synchronized (file) {
      try {
        file.seek(offset);
        file.write(bytes);
      } catch (IOException e) {
        throw new IOException(
            ("cannot keep the model's blocks in %s (%s): free space there, or set Flink's"
                    + " io.tmp.dirs to a larger disk")
                .formatted(path.getParent(), e.getMessage()),
            e);
      }
    }
    end = Math.max(end, offset + bytes.length);
    return new Value(offset, bytes, lengths, nested);
  }

  private static FloatBuffer floats(byte[] bytes) {
    return ByteBuffer.wrap(bytes).order(ByteOrder.nativeOrder()).asFloatBuffer();
  }

  private static long checksum(byte[] bytes) {
    CRC32C checksum = new CRC32C();
    checksum.update(bytes);
    return checksum.getValue();
  }

  @Override
  public void close() throws IOException {
    synchronized (file) {
      file.close();
    }
    Files.deleteIfExists(path);
  }

  private record Snapshot(Future<?> writing, List<Value> released) {}

  /** A {@code float[]} or {@code float[][]} in the file. It never changes. */
  public final class Value {
    private final long offset;
    private final int bytes;
    private final long checksum;
    private final int[] lengths;
    private final boolean nested;

    private Value(long offset, byte[] content, int[] lengths, boolean nested) {
      this.offset = offset;
      this.bytes = content.length;
      this.checksum = checksum(content);
      this.lengths = lengths;
      this.nested = nested;
    }

    /** A value of the same type without elements. */
    public Object empty() {
      return nested ? new float[0][] : new float[0];
    }

    private Object read() throws IOException {
      byte[] content = new byte[bytes];
      synchronized (file) {
        file.seek(offset);
        file.readFully(content);
      }
      if (checksum(content) != checksum) {
        throw new IOException(
            "a block of the model has changed in its temporary file: check the disk of "
                + path.getParent());
      }
      FloatBuffer floats = floats(content);
      float[][] arrays = new float[lengths.length][];
      for (int i = 0; i < arrays.length; i++) {
        arrays[i] = new float[lengths[i]];
        floats.get(arrays[i]);
      }
      return nested ? arrays : arrays[0];
    }
  }
}
