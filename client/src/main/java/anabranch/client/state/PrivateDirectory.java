// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import anabranch.protocol.storage.Directories;
import anabranch.protocol.storage.OwnerAcl;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;

/** A site's state holds its updates, which other users of the machine must not read. */
final class PrivateDirectory {

  private PrivateDirectory() {}

  /** Creates a directory for its owner only. Parents and an existing directory keep their modes. */
  static Path create(Path directory) throws IOException {
    boolean isNew = !Files.isDirectory(directory);
    Path created = createUnsynced(directory);
    if (isNew) {
      OwnerAcl.set(created);
      Directories.syncParents(created);
    }
    return created;
  }

  private static Path createUnsynced(Path directory) throws IOException {
    Path parent = directory.toAbsolutePath().getParent();
    if (parent == null || !parent.getFileSystem().supportedFileAttributeViews().contains("posix")) {
      return Files.createDirectories(directory);
    }
    if (!Files.isDirectory(parent)) {
      Files.createDirectories(parent);
    }
    return Files.createDirectories(
        directory,
        PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
  }
}
