// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.util.FileUtils;

/**
 * Where another system works for one turn. It vanishes with all that was written there.
 *
 * @param path of the folder
 */
record PeerFolder(Path path) implements AutoCloseable {

  static PeerFolder create() throws IOException {
    return new PeerFolder(Files.createTempDirectory("anabranch-peer"));
  }

  /** Puts a script there that lies beside this class. */
  Path copy(String resource, String name) throws IOException {
    Path copy = path.resolve(name);
    try (InputStream in = PeerFolder.class.getResourceAsStream(resource)) {
      Files.copy(in, copy);
    }
    return copy;
  }

  @Override
  public void close() {
    FileUtils.deleteDirectoryQuietly(path.toFile());
  }
}
