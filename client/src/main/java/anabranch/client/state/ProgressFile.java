// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import anabranch.client.train.TrainingProgress;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.Optional;
import java.util.zip.CRC32C;
import java.util.zip.CheckedOutputStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * How far the training of one task has come, in a file: the task's key, what the trainer wrote, and
 * a checksum. It is replaced as a whole, and nothing is forced to the disk: a checksum that is
 * wrong after a power failure costs the time of the training, as everything does that goes wrong
 * here.
 */
final class ProgressFile implements TrainingProgress {

  private static final Logger LOG = LoggerFactory.getLogger(ProgressFile.class);

  /** What takes less is trained again as soon as it is read. */
  static final Duration SOME_SECONDS = Duration.ofSeconds(5);

  /** Writing takes a twentieth of the time of training at the most. */
  private static final int TIMES_THE_WRITING = 20;

  private static final int CHUNK_BYTES = 1 << 16;

  private final Path file;
  private final Path unfinished;
  private final String task;
  private final Duration leastBetween;
  private boolean kept;
  private long notBefore;

  /**
   * @param file where it is kept; that of another task is deleted
   * @param unfinished where it is written first
   * @param task by which it is known
   * @param leastBetween two writings, and before the first
   */
  ProgressFile(Path file, Path unfinished, String task, Duration leastBetween) {
    this.file = file;
    this.unfinished = unfinished;
    this.task = task;
    this.leastBetween = leastBetween;
    this.notBefore = System.nanoTime() + leastBetween.toNanos();
    this.kept = Files.exists(file) && isOfThisTaskAndWhole();
    if (!kept) {
      delete(file);
    }
  }

  private boolean isOfThisTaskAndWhole() {
    try (DataInputStream in = open()) {
      return in.readUTF().equals(task) && isWhole();
    } catch (IOException e) {
      LOG.warn("training restarts from the beginning: {} cannot be read ({})", file, e.toString());
      return false;
    }
  }

  private boolean isWhole() throws IOException {
    CRC32C checksum = new CRC32C();
    long left = Files.size(file) - Long.BYTES;
    try (DataInputStream in = open()) {
      while (left > 0) {
        byte[] chunk = in.readNBytes((int) Math.min(CHUNK_BYTES, left));
        if (chunk.length == 0) {
          return false;
        }
        checksum.update(chunk);
        left -= chunk.length;
      }
      return in.readLong() == checksum.getValue();
    }
  }

  private DataInputStream open() throws IOException {
    return new DataInputStream(new BufferedInputStream(Files.newInputStream(file), CHUNK_BYTES));
  }

  @Override
  public Optional<DataInputStream> kept() {
    if (!kept) {
      return Optional.empty();
    }
    try {
      DataInputStream in = open();
      in.readUTF();
      return Optional.of(in);
    } catch (IOException e) {
      LOG.warn("training restarts from the beginning: {} cannot be read ({})", file, e.toString());
      return Optional.empty();
    }
  }

  @Override
  public void keep(Content content) {
    long begun = System.nanoTime();
    if (begun - notBefore < 0) {
      return;
    }
    try {
      write(content);
      Files.move(
          unfinished, file, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
      kept = true;
    } catch (IOException e) {
      LOG.warn(
          "a crash would restart this training: {} cannot be written ({})", file, e.toString());
      delete(unfinished);
    }
    long now = System.nanoTime();
    notBefore = now + Math.max(leastBetween.toNanos(), TIMES_THE_WRITING * (now - begun));
  }

  private void write(Content content) throws IOException {
    CRC32C checksum = new CRC32C();
    try (DataOutputStream out =
        new DataOutputStream(
            new BufferedOutputStream(
                new CheckedOutputStream(Files.newOutputStream(unfinished), checksum),
                CHUNK_BYTES))) {
      out.writeUTF(task);
      content.writeTo(out);
      out.flush();
      out.writeLong(checksum.getValue());
    }
  }

  private static void delete(Path file) {
    try {
      Files.deleteIfExists(file);
    } catch (IOException e) {
      LOG.warn("{} cannot be deleted ({})", file, e.toString());
    }
  }
}
