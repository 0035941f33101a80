// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.storage;

import anabranch.protocol.Internal;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.stream.Stream;

/** Syncing a file stores its content but not its name, which belongs to the directory. */
@Internal
public final class Directories {
  private Directories() {}

  /** Stores the names that were created, changed or deleted in a directory. */
  public static void sync(Path directory) throws IOException {
    try (FileChannel channel = FileChannel.open(directory, StandardOpenOption.READ)) {
      channel.force(true);
    } catch (AccessDeniedException e) {
      // Windows cannot open a directory.
      return;
    }
  }

  /** Stores a directory with all files and directories in it. */
  public static void syncTree(Path directory) throws IOException {
    try (Stream<Path> paths = Files.walk(directory)) {
      for (Path path : (Iterable<Path>) paths::iterator) {
        if (Files.isDirectory(path)) {
          sync(path);
        } else {
          syncFile(path);
        }
      }
    }
  }

  /** Stores the content of a file that other code has written. */
  public static void syncFile(Path file) throws IOException {
    try (FileChannel channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
      channel.force(true);
    }
  }

  /**
   * Stores the name of a new file or directory, and those of its parents, which may be new too.
   * Directories that cannot be synced, such as those on a read-only file system, are skipped.
   */
  public static void syncParents(Path path) {
    for (Path parent = path.toAbsolutePath().getParent();
        parent != null;
        parent = parent.getParent()) {
      try {
        sync(parent);
      } catch (IOException e) {
        continue;
      }
    }
  }
}
