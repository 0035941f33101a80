// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.storage.HeldFiles;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.util.AbstractList;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The segments of an update in the order in which they are encoded. How many records they fill is
 * known when the last is there, and until then they would take as much of the heap as the model: so
 * what exceeds some MiB waits on disk, if the client has a directory, and is read anew whenever it
 * is asked for. From {@link ClientState#newUpdate}.
 */
public final class EncodedSegments extends AbstractList<SegmentUpdate> implements AutoCloseable {

  private static final long MOST_IN_MEMORY = 16L << 20;

  private final ClientUpdate head;

  /** Null when all stay in memory. */
  private final Path file;

  /** Where each segment in the file ends; they are the first. */
  private final List<Long> ends = new ArrayList<>();

  private final List<SegmentUpdate> inMemory = new ArrayList<>();
  private long bytesInMemory;

  /**
   * @param head of the update, without segments
   * @param file that may be written, or null
   */
  EncodedSegments(ClientUpdate head, Path file) {
    this.head = head;
    this.file = file;
  }

  /** The update without its segments, part 0 of 1. */
  public ClientUpdate head() {
    return head;
  }

  /**
   * @throws StateException if the disk does not take it
   */
  @Override
  public boolean add(SegmentUpdate segment) {
    inMemory.add(segment);
    bytesInMemory += segment.index().length() + segment.values().length();
    if (file != null && bytesInMemory > MOST_IN_MEMORY) {
      write();
    }
    return true;
  }

  /** Nothing is forced to the disk: after a crash the file is of no use. */
  private void write() {
    try (RandomAccessFile open = HeldFiles.randomAccess(file, "rw")) {
      for (SegmentUpdate segment : inMemory) {
        byte[] record = Records.encode(alone(segment));
        long begin = begin(ends.size());
        open.seek(begin);
        open.write(record);
        ends.add(begin + record.length);
      }
    } catch (IOException e) {
      throw new StateException(
          "the update does not fit into %s (%s): it needs free space of twice the model's size"
              .formatted(file.getParent(), e),
          e);
    }
    inMemory.clear();
    bytesInMemory = 0;
  }

  private long begin(int segment) {
    return segment == 0 ? 0 : ends.get(segment - 1);
  }

  private ClientUpdate alone(SegmentUpdate segment) {
    return new ClientUpdate(
        head.clientId(),
        head.session(),
        head.planId(),
        head.round(),
        0,
        1,
        head.samples(),
        Map.of(),
        List.of(segment));
  }

  @Override
  public int size() {
    return ends.size() + inMemory.size();
  }

  @Override
  public SegmentUpdate get(int index) {
    return index < ends.size() ? read(index) : inMemory.get(index - ends.size());
  }

  private SegmentUpdate read(int segment) {
    byte[] record = new byte[Math.toIntExact(ends.get(segment) - begin(segment))];
    try (RandomAccessFile open = HeldFiles.randomAccess(file, "r")) {
      open.seek(begin(segment));
      open.readFully(record);
      return Records.decodeClientUpdate(record).segments().get(0);
    } catch (IOException | MalformedUpdateException e) {
      throw new StateException("%s cannot be read: %s".formatted(file, e), e);
    }
  }

  /** Gives the disk free. */
  @Override
  public void close() {
    try {
      if (!ends.isEmpty()) {
        HeldFiles.delete(file);
      }
    } catch (IOException e) {
      throw new StateException("%s cannot be deleted: %s".formatted(file, e), e);
    }
  }
}
