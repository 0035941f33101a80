// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.watch;

import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.avro.Records;
import anabranch.protocol.model.Digest;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.signature.SecretFile;
import anabranch.protocol.storage.Directories;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Run;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerRecord;

/**
 * A run's exact sums in {@code sums.bin}; see docs/protocol.md. One thread at a time may use it.
 */
final class StoredSums {

  private static final byte[] HEADER = "anabranch sums 1\n".getBytes(StandardCharsets.US_ASCII);

  /** Its presence says that the last sum of a run that shares a job is on the disk. */
  private static final String ENDING = "ending.json";

  private static final int MAX_RUNS = 24;

  private record Ending(boolean hasError) {}

  private final Run run;
  private Digest newest = Digest.of(new byte[Digest.LENGTH]);
  private int count;
  private long size = HEADER.length;
  private Ending ending;

  private StoredSums(Run run) {
    this.run = run;
  }

  /** Copies the sums of a run with its own job from their topic. */
  static void write(Run run, KafkaConnection connection) throws IOException {
    try (OutputStream out = new BufferedOutputStream(Files.newOutputStream(run.sums()))) {
      out.write(HEADER);
      CompactedTopic.forEach(
          connection, run.topics().of(Topic.AVERAGE), record -> copy(record, out));
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
    Directories.syncFile(run.sums());
  }

  private static void copy(ConsumerRecord<byte[], byte[]> record, OutputStream out) {
    if (record.key() == null
        || record.value() == null
        || !new String(record.key(), StandardCharsets.UTF_8).startsWith(ExactSum.KEY)) {
      return;
    }
    try {
      out.write(entry(Records.decodeModelSegment(record.value()).values()));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static byte[] entry(Bytes sum) {
    return ByteBuffer.allocate(sum.length() + Digest.LENGTH)
        .put(sum.array(), sum.offset(), sum.length())
        .put(ExactSum.digest(sum).toBytes())
        .array();
  }

  /** Reads the sums of a run that shares a job, up to the first that a crash has damaged. */
  static StoredSums read(Run run) throws IOException {
    StoredSums sums = new StoredSums(run);
    if (Files.exists(run.sums())) {
      try (InputStream in = new BufferedInputStream(Files.newInputStream(run.sums()))) {
        if (!Arrays.equals(in.readNBytes(HEADER.length), HEADER)) {
          throw new IOException(
              run.sums()
                  + " is damaged, or was written by a newer release: restore it from a backup, or use that release");
        }
        for (Bytes sum = next(in); sum != null && sums.follows(sum); sum = next(in)) {
          sums.note(sum);
        }
      }
    }
    Path file = run.folder().resolve(ENDING);
    sums.ending = Files.exists(file) ? Documents.read(file, Ending.class) : null;
    return sums;
  }

  /** Null at the end of the file, or if the sum is damaged. */
  private static Bytes next(InputStream in) throws IOException {
    int longestStart = Digest.LENGTH + Integer.BYTES * (1 + MAX_RUNS);
    in.mark(longestStart);
    byte[] start = Arrays.copyOf(in.readNBytes(longestStart), longestStart);
    in.reset();
    ByteBuffer words =
        ByteBuffer.wrap(start).position(Digest.LENGTH).order(ByteOrder.LITTLE_ENDIAN);
    List<Integer> lengths =
        IntStream.generate(words::getInt)
            .limit(Math.clamp(words.getInt(), 0, MAX_RUNS))
            .boxed()
            .toList();
    if (!ExactSum.areValid(lengths)) {
      return null;
    }
    Bytes sum =
        Bytes.of(
            in.readNBytes(
                words.position()
                    + Integer.BYTES * lengths.stream().mapToInt(length -> length).sum()));
    return Arrays.equals(in.readNBytes(Digest.LENGTH), ExactSum.digest(sum).toBytes()) ? sum : null;
  }

  int count() {
    return count;
  }

  /** The digest of the newest sum, which stands for all. */
  Digest newest() {
    return newest;
  }

  boolean isComplete() {
    return ending != null;
  }

  /** Whether the sites have said that the sums give an error in place of a result. */
  boolean hasError() {
    return ending != null && ending.hasError();
  }

  /** From now on, the run cannot lose a site. */
  void begin() throws IOException {
    if (Files.notExists(run.sums())) {
      SecretFile.replace(run.sums(), new String(HEADER, StandardCharsets.US_ASCII));
    }
  }

  boolean follows(Bytes sum) {
    return sum.length() > Digest.LENGTH
        && new Bytes(sum.array(), sum.offset(), Digest.LENGTH).equals(Bytes.of(newest.toBytes()));
  }

  /** It is not synced, because the sites can repeat their answers until the run is complete. */
  void add(Bytes sum) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(run.sums().toFile(), "rw")) {
      file.setLength(size);
      file.seek(size);
      file.write(entry(sum));
    }
    note(sum);
  }

  private void note(Bytes sum) {
    newest = ExactSum.digest(sum);
    size += sum.length() + Digest.LENGTH;
    count++;
  }

  /** Everything is on the disk when this returns. */
  void complete(boolean hasError) throws IOException {
    Directories.syncFile(run.sums());
    Documents.write(run.folder().resolve(ENDING), new Ending(hasError));
    ending = new Ending(hasError);
  }
}
