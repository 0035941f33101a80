// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import anabranch.client.train.TrainingProgress;
import anabranch.protocol.storage.Directories;
import anabranch.protocol.storage.HeldFiles;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.exc.UnrecognizedPropertyException;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Set;
import java.util.zip.CRC32C;
import java.util.zip.CheckedInputStream;
import java.util.zip.CheckedOutputStream;

/**
 * The files of one client's state. Everything that is written is on the disk when the method
 * returns, and a crash at any moment leaves the state before or the state after.
 */
final class StateDirectory implements VectorStore, AutoCloseable {

  private static final String STATE = "state.json";
  private static final String RUN = "run.json";

  /** A {@code run.json} without a format has this one. */
  private static final int RUN_FORMAT = 1;

  private static final String RECORDS = "update-*.records";
  private static final String VECTORS = "*.f32";
  private static final String PROGRESS = "training.progress";
  private static final String UNFINISHED = "*.unfinished";
  private static final int CHUNK_BYTES = 1 << 16;
  private static final ObjectMapper JSON =
      new ObjectMapper().enable(SerializationFeature.INDENT_OUTPUT);

  /**
   * A written file of records.
   *
   * @param file its name
   * @param lengths of the records, in bytes
   * @param crc32c checksum of the whole file
   */
  record Written(String file, List<Integer> lengths, long crc32c) {

    /** For a state that has no files. */
    static final Written NOWHERE = new Written("", List.of(), 0);
  }

  private final Path directory;
  private final FileChannel lock;
  private boolean hasUnsyncedNames;

  private StateDirectory(Path directory, FileChannel lock) {
    this.directory = directory;
    this.lock = lock;
  }

  /**
   * Creates the directory if it is not there, and locks it.
   *
   * @throws StateException if it cannot be written or another client has it
   */
  static StateDirectory open(Path directory) {
    try {
      PrivateDirectory.create(directory);
      FileChannel lock =
          HeldFiles.open(
              directory.resolve("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE);
      if (!tryLock(lock)) {
        lock.close();
        throw new StateException(
            ("the state in %s is in use by another client: stop that one, or give"
                    + " this one its own directory")
                .formatted(directory));
      }
      return new StateDirectory(directory, lock);
    } catch (IOException e) {
      throw new StateException(
          "the directory %s for the client's state cannot be used (%s): choose a writable one"
              .formatted(directory, e),
          e);
    }
  }

  private static boolean tryLock(FileChannel lock) throws IOException {
    try {
      return lock.tryLock() != null;
    } catch (OverlappingFileLockException e) {
      return false;
    }
  }

  Path path() {
    return directory;
  }

  /** What its disk has free, in bytes, if it tells: some network file systems say 0. */
  OptionalLong freeBytes() {
    try {
      long free = Files.getFileStore(directory).getUsableSpace();
      return free == 0 ? OptionalLong.empty() : OptionalLong.of(free);
    } catch (IOException e) {
      return OptionalLong.empty();
    }
  }

  /**
   * @return empty when there is none yet
   * @throws StateException if it cannot be understood
   */
  Optional<StoredState> read() {
    Path file = directory.resolve(STATE);
    if (Files.notExists(file)) {
      return Optional.empty();
    }
    try {
      JsonNode tree = JSON.readTree(content(file));
      if (!tree.isObject()) {
        throw damaged(file, "it is not a JSON object");
      }
      if (tree.has("client") && !tree.has("clientId")) {
        throw new StateException(
            "%s holds the state of a Python client: choose another directory".formatted(directory));
      }
      int format = tree.path("format").asInt();
      if ((format == 1 || format == 2) && tree.has("session") && !tree.has("vectors")) {
        throw new StateException(
            ("%s was written by the preview release (7e029bc). Convert it with 'anabranch migrate client',"
                    + " which leaves the original intact. See docs/migrating.md")
                .formatted(file));
      }
      requireFormat(file, tree, StoredState.FORMAT);
      return Optional.of(JSON.treeToValue(tree, StoredState.class));
    } catch (UnrecognizedPropertyException e) {
      // Saving the state again would drop the field.
      throw newer(file, "unknown field '%s'".formatted(e.getPropertyName()));
    } catch (IOException e) {
      throw damaged(file, e.getMessage().lines().findFirst().orElse(""));
    }
  }

  /** A file that cannot be opened is not damaged, so the user must not be told to delete it. */
  private static byte[] content(Path file) {
    try {
      return HeldFiles.retry(file, Files::readAllBytes);
    } catch (IOException e) {
      throw new StateException("%s cannot be read: %s".formatted(file, e), e);
    }
  }

  /** Replaces the state. */
  void write(StoredState state) {
    replace(STATE, state);
  }

  /** Reads which run the state belongs to. */
  StoredRun readRun() {
    Path file = directory.resolve(RUN);
    if (Files.notExists(file)) {
      return StoredRun.NONE;
    }
    try {
      JsonNode tree = JSON.readTree(content(file));
      if (!tree.isObject()) {
        throw damaged(file, "it is not a JSON object");
      }
      requireFormat(file, tree, RUN_FORMAT);
      return JSON.readerFor(StoredRun.class)
          .without(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
          .readValue(tree);
    } catch (IOException e) {
      throw damaged(file, e.getMessage().lines().findFirst().orElse(""));
    }
  }

  void write(StoredRun run) {
    replace(RUN, run);
  }

  private void replace(String name, Object state) {
    Path next = directory.resolve(name + ".next");
    try {
      try (FileChannel channel =
          HeldFiles.open(
              next,
              StandardOpenOption.CREATE,
              StandardOpenOption.TRUNCATE_EXISTING,
              StandardOpenOption.WRITE)) {
        ByteBuffer bytes = ByteBuffer.wrap(JSON.writeValueAsBytes(state));
        while (bytes.hasRemaining()) {
          channel.write(bytes);
        }
        channel.force(true);
      }
      if (hasUnsyncedNames) {
        // The state must not reach the disk before the files that it names.
        Directories.sync(directory);
        hasUnsyncedNames = false;
      }
      HeldFiles.move(
          next,
          directory.resolve(name),
          StandardCopyOption.ATOMIC_MOVE,
          StandardCopyOption.REPLACE_EXISTING);
      Directories.sync(directory);
    } catch (IOException e) {
      throw unwritable(e);
    }
  }

  /**
   * Writes records one behind the other, taking one at a time from the iterator, and room for their
   * acknowledgements, so that a disk that is full later does not hold up what is under way.
   *
   * @param planId names the file
   */
  Written writeRecords(long planId, Iterator<byte[]> records) {
    Path file = directory.resolve("update-%016x.records".formatted(planId));
    CRC32C checksum = new CRC32C();
    List<Integer> lengths = new ArrayList<>();
    try (FileChannel channel =
        HeldFiles.open(
            file,
            StandardOpenOption.CREATE,
            StandardOpenOption.TRUNCATE_EXISTING,
            StandardOpenOption.WRITE)) {
      OutputStream out =
          new CheckedOutputStream(
              new BufferedOutputStream(Channels.newOutputStream(channel)), checksum);
      while (records.hasNext()) {
        byte[] record = records.next();
        out.write(record);
        lengths.add(record.length);
      }
      out.flush();
      ByteBuffer noneAcknowledged = ByteBuffer.allocate(lengths.size());
      while (noneAcknowledged.hasRemaining()) {
        channel.write(noneAcknowledged);
      }
      channel.force(true);
      hasUnsyncedNames = true;
      return new Written(file.getFileName().toString(), lengths, checksum.getValue());
    } catch (IOException e) {
      throw unwritable(e);
    }
  }

  /**
   * The records of an update that was written earlier.
   *
   * @throws StateException if they are not what was written
   */
  EncodedParts readRecords(StoredState.StoredUpdate update) {
    Path file = directory.resolve(Path.of(update.file()).getFileName());
    long expected = update.lengths().stream().mapToLong(Integer::longValue).sum();
    try {
      long length = Math.min(Files.size(file), expected);
      long checksum = checksum(file, length);
      if (length != expected || checksum != update.crc32c()) {
        throw damaged(
            file,
            "%d bytes with checksum %x, expected %d with %x"
                .formatted(length, checksum, expected, update.crc32c()));
      }
      return EncodedParts.InFile.resumed(file, update.lengths());
    } catch (IOException e) {
      throw damaged(file, e.toString());
    }
  }

  /** Of the first bytes of a file. */
  private static long checksum(Path file, long length) throws IOException {
    CRC32C checksum = new CRC32C();
    byte[] chunk = new byte[CHUNK_BYTES];
    try (InputStream in = HeldFiles.retry(file, Files::newInputStream)) {
      long left = length;
      while (left > 0) {
        int read = in.read(chunk, 0, (int) Math.min(chunk.length, left));
        if (read < 0) {
          break;
        }
        checksum.update(chunk, 0, read);
        left -= read;
      }
    }
    return checksum.getValue();
  }

  /**
   * Deletes all files of records but one.
   *
   * @param kept its name, null when none is kept
   */
  void deleteRecordsExcept(String kept) {
    deleteExcept(RECORDS, kept == null ? Set.of() : Set.of(kept));
  }

  /** A file for the segments of an update that is being encoded. */
  Path segments() {
    return directory.resolve("segments.unfinished");
  }

  /**
   * How far the training of a task has come.
   *
   * @param task by which it is known; what is kept of another is deleted
   */
  TrainingProgress progress(String task) {
    return new ProgressFile(
        directory.resolve(PROGRESS),
        directory.resolve(PROGRESS + ".unfinished"),
        task,
        ProgressFile.SOME_SECONDS);
  }

  /** The training has ended. */
  void deleteProgress() {
    deleteExcept(PROGRESS, Set.of());
  }

  /** Deletes what a crash has left half written. */
  void deleteUnfinished() {
    deleteExcept(UNFINISHED, Set.of());
  }

  private void deleteExcept(String pattern, Set<String> kept) {
    try (DirectoryStream<Path> files = Files.newDirectoryStream(directory, pattern)) {
      for (Path file : files) {
        if (!kept.contains(file.getFileName().toString())) {
          HeldFiles.delete(file);
        }
      }
    } catch (IOException e) {
      throw unwritable(e);
    }
  }

  @Override
  public long writeVector(String name, float[] vector) {
    CRC32C checksum = new CRC32C();
    ByteBuffer chunk = ByteBuffer.allocate(CHUNK_BYTES).order(ByteOrder.LITTLE_ENDIAN);
    try (FileChannel channel =
        HeldFiles.open(
            directory.resolve(name),
            StandardOpenOption.CREATE,
            StandardOpenOption.TRUNCATE_EXISTING,
            StandardOpenOption.WRITE)) {
      for (int from = 0; from < vector.length; from += CHUNK_BYTES / Float.BYTES) {
        int length = Math.min(CHUNK_BYTES / Float.BYTES, vector.length - from);
        chunk.clear().limit(length * Float.BYTES);
        chunk.asFloatBuffer().put(vector, from, length);
        checksum.update(chunk.duplicate());
        while (chunk.hasRemaining()) {
          channel.write(chunk);
        }
      }
      channel.force(true);
      hasUnsyncedNames = true;
      return checksum.getValue();
    } catch (IOException e) {
      throw unwritable(e);
    }
  }

  @Override
  public float[] readVector(String name, int length, long crc32c) {
    Path file = directory.resolve(Path.of(name).getFileName());
    CRC32C checksum = new CRC32C();
    float[] vector = new float[length];
    byte[] chunk = new byte[CHUNK_BYTES];
    try (InputStream in =
        new CheckedInputStream(HeldFiles.retry(file, Files::newInputStream), checksum)) {
      for (int from = 0; from < length; from += CHUNK_BYTES / Float.BYTES) {
        int wanted = Math.min(CHUNK_BYTES / Float.BYTES, length - from);
        int bytes = in.readNBytes(chunk, 0, wanted * Float.BYTES);
        ByteBuffer.wrap(chunk, 0, bytes)
            .order(ByteOrder.LITTLE_ENDIAN)
            .asFloatBuffer()
            .get(vector, from, Math.min(wanted, bytes / Float.BYTES));
      }
    } catch (IOException e) {
      throw damaged(file, e.toString());
    }
    if (checksum.getValue() != crc32c) {
      throw damaged(file, "checksum %x, expected %x".formatted(checksum.getValue(), crc32c));
    }
    return vector;
  }

  @Override
  public void deleteVectorsExcept(Set<String> names) {
    deleteExcept(VECTORS, names);
  }

  private StateException damaged(Path file, String why) {
    // state.json names the other files, so they are deleted with it.
    Path expendable = file.endsWith(RUN) ? file : directory.resolve(STATE);
    return new StateException(
        ("%s is damaged (%s). To continue without it, delete %s. Keep the other files: 'releases'"
                + " records the privacy budget that this site has spent")
            .formatted(file, why, expendable));
  }

  private static void requireFormat(Path file, JsonNode content, int newest) {
    int format = content.path("format").asInt();
    if (format > newest) {
      throw newer(file, "format %d, this release reads up to %d".formatted(format, newest));
    }
  }

  private static StateException newer(Path file, String detail) {
    return new StateException(
        "%s was written by a newer release (%s). It has not been changed. Use that release"
            .formatted(file, detail));
  }

  private StateException unwritable(IOException cause) {
    return new StateException(
        ("the client's state in %s cannot be written (%s): free some space or check the"
                + " permissions")
            .formatted(directory, cause),
        cause);
  }

  /** Gives the directory free. */
  @Override
  public void close() {
    try {
      lock.close();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
