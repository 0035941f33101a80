// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import anabranch.protocol.storage.HeldFiles;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.BitSet;
import java.util.List;

/**
 * The records of an update as they are sent, read one at a time, and which of them the cluster has
 * acknowledged: only the others are sent after an outage or a crash. Not safe for several threads.
 */
public abstract sealed class EncodedParts {

  private final BitSet acknowledged = new BitSet();

  /** Number of records. */
  public abstract int count();

  /**
   * The bytes of a record's value.
   *
   * @param part number of the record, from 0
   * @throws StateException if they cannot be read any more
   */
  public abstract byte[] part(int part);

  /** Bytes of all records' values. */
  public abstract long bytes();

  /** Whether the cluster has acknowledged a record. */
  public boolean isAcknowledged(int part) {
    return acknowledged.get(part);
  }

  /** The cluster has acknowledged a record. */
  public void acknowledge(int part) {
    acknowledged.set(part);
  }

  /** Kept in memory. */
  static final class InMemory extends EncodedParts {

    private final List<byte[]> records;

    InMemory(List<byte[]> records) {
      this.records = List.copyOf(records);
    }

    @Override
    public int count() {
      return records.size();
    }

    @Override
    public byte[] part(int part) {
      return records.get(part);
    }

    @Override
    public long bytes() {
      return records.stream().mapToLong(record -> record.length).sum();
    }
  }

  /**
   * Kept in a file, one behind the other: an update may be as large as the model, and is read as
   * fast as it is sent. Behind them there is a byte for each, which is not 0 once it is
   * acknowledged. That is not forced to the disk: what a power failure takes back is sent twice and
   * counted once.
   */
  static final class InFile extends EncodedParts {

    private final Path file;

    /** Where each record begins, and last where the bytes of the acknowledgements do. */
    private final long[] offsets;

    /**
     * @param lengths of the records, in bytes
     */
    InFile(Path file, List<Integer> lengths) {
      this.file = file;
      this.offsets = new long[lengths.size() + 1];
      for (int part = 0; part < lengths.size(); part++) {
        offsets[part + 1] = offsets[part] + lengths.get(part);
      }
    }

    /** The same, with the acknowledgements that the file has. */
    static InFile resumed(Path file, List<Integer> lengths) throws IOException {
      InFile parts = new InFile(file, lengths);
      byte[] marks = new byte[lengths.size()];
      try (RandomAccessFile open = HeldFiles.randomAccess(file, "r")) {
        open.seek(parts.bytes());
        int read = open.read(marks);
        for (int part = 0; part < read; part++) {
          if (marks[part] != 0) {
            parts.markAcknowledged(part);
          }
        }
      }
      return parts;
    }

    private void markAcknowledged(int part) {
      super.acknowledge(part);
    }

    @Override
    public int count() {
      return offsets.length - 1;
    }

    @Override
    public byte[] part(int part) {
      byte[] record = new byte[Math.toIntExact(offsets[part + 1] - offsets[part])];
      try (RandomAccessFile open = HeldFiles.randomAccess(file, "r")) {
        open.seek(offsets[part]);
        open.readFully(record);
        return record;
      } catch (IOException e) {
        throw new StateException(
            "record %d of the update in %s cannot be read: %s".formatted(part, file, e), e);
      }
    }

    @Override
    public long bytes() {
      return offsets[count()];
    }

    @Override
    public void acknowledge(int part) {
      super.acknowledge(part);
      try (FileChannel open = HeldFiles.open(file, StandardOpenOption.WRITE)) {
        open.write(ByteBuffer.wrap(new byte[] {1}), bytes() + part);
      } catch (IOException e) {
        // After a crash it would be sent once more, which is no reason to stop now.
        return;
      }
    }
  }
}
