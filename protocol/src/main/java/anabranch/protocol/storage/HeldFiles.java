// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.storage;

import anabranch.protocol.Internal;
import java.io.File;
import java.io.FileNotFoundException;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.CopyOption;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.OpenOption;
import java.nio.file.Path;
import java.time.Duration;

/**
 * File operations that wait while another program has the file open. On Windows, a virus scanner or
 * backup program that reads a file keeps others from renaming or deleting it, and often from
 * opening it. {@code anabranch/_base/held_files.py} does the same.
 */
@Internal
public final class HeldFiles {

  private static final boolean WINDOWS = File.separatorChar == '\\';
  private static final Duration PATIENCE = Duration.ofSeconds(60);
  private static final long PAUSE_MILLIS = 50;

  private HeldFiles() {}

  /** An operation that has no effect if it cannot open its file. */
  @Internal
  public interface Operation<T> {
    /** Makes one attempt. */
    T on(Path file) throws IOException;
  }

  /** Like {@link Files#move}. */
  public static void move(Path source, Path target, CopyOption... options) throws IOException {
    retry(source, file -> Files.move(file, target, options));
  }

  /** Like {@link Files#deleteIfExists}. */
  public static void delete(Path file) throws IOException {
    retry(file, Files::deleteIfExists);
  }

  /** Like {@link FileChannel#open}. */
  public static FileChannel open(Path file, OpenOption... options) throws IOException {
    return retry(file, path -> FileChannel.open(path, options));
  }

  /** Like the constructor of {@link RandomAccessFile}. */
  public static RandomAccessFile randomAccess(Path file, String mode) throws IOException {
    return retry(file, path -> new RandomAccessFile(path.toFile(), mode));
  }

  /** Repeats an operation for up to a minute while its file is held. */
  public static <T> T retry(Path file, Operation<T> operation) throws IOException {
    return WINDOWS ? retry(file, operation, PATIENCE) : operation.on(file);
  }

  static <T> T retry(Path file, Operation<T> operation, Duration patience) throws IOException {
    long deadline = System.nanoTime() + patience.toNanos();
    while (true) {
      try {
        return operation.on(file);
      } catch (IOException e) {
        if (!mayBeHeld(e) || Files.notExists(file) || !pause()) {
          throw e;
        }
        if (System.nanoTime() - deadline >= 0) {
          throw new IOException(
              e.getMessage() + ": if another program has the file open, close that program", e);
        }
      }
    }
  }

  /** A sharing violation has no exception of its own, and its message is localized. */
  private static boolean mayBeHeld(IOException e) {
    return e.getClass() == FileSystemException.class
        || e instanceof AccessDeniedException
        || e instanceof FileNotFoundException;
  }

  private static boolean pause() {
    try {
      Thread.sleep(PAUSE_MILLIS);
      return true;
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }
}
