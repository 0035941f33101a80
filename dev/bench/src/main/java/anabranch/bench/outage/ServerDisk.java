// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * A disk that can be full without harm to anybody else: a file system in a file. It is mounted in a
 * {@link PrivateMachine}, with which the mount vanishes; the file stays, for a run that goes on.
 *
 * @param path where it is mounted
 */
record ServerDisk(Path path) {

  /**
   * Mounts a folder's disk, which is made if it is missing.
   *
   * @param bytes that fit on a new one, roughly; the file grows only as it is filled
   */
  static ServerDisk in(Path folder, long bytes) throws IOException, InterruptedException {
    Path path = Files.createDirectories(folder.resolve("disk"));
    Path image = folder.resolve("disk.img");
    if (!Files.exists(image)) {
      Shell.run("truncate -s %d %s && mkfs.ext4 -q -m 0 %2$s".formatted(bytes, image));
    }
    Shell.run("mount -o loop %s %s".formatted(image, path));
    return new ServerDisk(path);
  }

  /** Takes all that is left, to the last byte. */
  void fill() throws IOException, InterruptedException {
    // Asked for more than there is, it takes what it gets before it says so.
    Shell.run("touch %1$s && ! fallocate --keep-size --length 1T %1$s".formatted(ballast()));
  }

  /** Gives back what {@link #fill} took. */
  void empty() throws IOException {
    Files.deleteIfExists(ballast());
  }

  private Path ballast() {
    return path.resolve("ballast");
  }
}
