// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.storage;

import anabranch.protocol.Internal;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.AclEntry;
import java.nio.file.attribute.AclEntryFlag;
import java.nio.file.attribute.AclEntryPermission;
import java.nio.file.attribute.AclEntryType;
import java.nio.file.attribute.AclFileAttributeView;
import java.util.List;

/** The Windows counterpart of the modes 600 and 700. */
@Internal
public final class OwnerAcl {
  private OwnerAcl() {}

  /**
   * Admits only the owner to a file, or to a directory and its future files. It does nothing on
   * systems without ACLs, and warns if the file system refuses, as FAT and some shares do.
   */
  public static void set(Path path) {
    AclFileAttributeView view = Files.getFileAttributeView(path, AclFileAttributeView.class);
    if (view == null) {
      return;
    }
    AclEntry.Builder entry =
        AclEntry.newBuilder()
            .setType(AclEntryType.ALLOW)
            .setPermissions(AclEntryPermission.values());
    if (Files.isDirectory(path)) {
      entry.setFlags(AclEntryFlag.FILE_INHERIT, AclEntryFlag.DIRECTORY_INHERIT);
    }
    try {
      view.setAcl(List.of(entry.setPrincipal(view.getOwner()).build()));
    } catch (IOException e) {
      System.getLogger(OwnerAcl.class.getName())
          .log(
              System.Logger.Level.WARNING,
              "{0} cannot be made private ({1}): make sure that other users cannot read it",
              path,
              e.toString());
    }
  }
}
