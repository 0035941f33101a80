// SPDX-License-Identifier: Apache-2.0
package anabranch.client.legacy;

import anabranch.protocol.storage.Directories;
import anabranch.protocol.storage.HeldFiles;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.stream.Stream;

/**
 * A directory that appears complete or not at all, so that an interrupted migration can be
 * repeated.
 *
 * @param path where it is to appear
 * @param identity what it is made from. It is stored in the directory, by which a repeated
 *     migration recognizes its own output
 */
public record OutputDirectory(Path path, String identity) {
  private static final String MARKER = "migrated-from.txt";

  /** Writes the files of a directory. */
  @FunctionalInterface
  public interface Content {
    void writeTo(Path directory) throws IOException;
  }

  /**
   * Creates the directory, unless the same migration has done so before.
   *
   * @param original a directory that must stay unchanged
   * @return whether it was created
   * @throws IOException if the path holds something else, or is inside the original
   */
  public boolean create(Path original, Content content) throws IOException {
    Path target = path.toAbsolutePath().normalize();
    Path existing = target;
    while (!Files.exists(existing)) {
      existing = existing.getParent();
    }
    if (Files.exists(original) && existing.toRealPath().startsWith(original.toRealPath())) {
      throw new IOException(
          "%s would change the original %s: choose an --output outside it"
              .formatted(path, original));
    }
    Path marker = target.resolve(MARKER);
    if (Files.isRegularFile(marker) && Files.readString(marker).equals(identity)) {
      return false;
    }
    if (Files.exists(target) && !(Files.isDirectory(target) && list(target).isEmpty())) {
      throw new IOException("%s already exists: choose another --output".formatted(path));
    }
    Files.createDirectories(target.getParent());
    Path draft = target.resolveSibling(target.getFileName() + ".migrating");
    delete(draft);
    Files.createDirectory(draft);
    try {
      content.writeTo(draft);
      Files.writeString(draft.resolve(MARKER), identity);
      for (Path file : list(draft)) {
        try (FileChannel channel = HeldFiles.open(file, StandardOpenOption.WRITE)) {
          channel.force(true);
        }
      }
      Directories.sync(draft);
      HeldFiles.delete(target);
      HeldFiles.move(draft, target, StandardCopyOption.ATOMIC_MOVE);
      Directories.syncParents(target);
    } finally {
      delete(draft);
    }
    return true;
  }

  private static void delete(Path draft) throws IOException {
    if (Files.exists(draft)) {
      for (Path file : list(draft)) {
        HeldFiles.delete(file);
      }
      HeldFiles.delete(draft);
    }
  }

  private static List<Path> list(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files.toList();
    }
  }
}
