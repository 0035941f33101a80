// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A link to itself stands for a failing disk: it is neither readable nor known to be absent. */
class UnreadableServeFolderTest {

  @TempDir Path folder;

  @Test
  void unreadableSecretsAreNotReplaced() throws IOException {
    Path file = unreadable("security.json");
    assertThatIOException().isThrownBy(() -> ServeSecrets.read(file));
  }

  @Test
  void unreadableMarkerIsNotThatOfANewFolder() throws IOException {
    Path marker = unreadable("serve.json");
    ServeFolder served = new ServeFolder(folder);

    assertThatIOException().isThrownBy(served::requireReadable);
    assertThatIOException().isThrownBy(served::defaults);
    served.createIfNew();
    served.mark();
    assertThat(marker).isSymbolicLink();
  }

  @Test
  void unreadableCheckpointsAreNotAFirstStart() throws IOException {
    unreadable("checkpoints/job");
    assertThatIOException().isThrownBy(() -> ServeCheckpoints.newest(folder));
  }

  @Test
  void unreadableCheckpointIsNotPassedOverForAnOlderOne() throws IOException {
    Path older = Files.createDirectories(folder.resolve("checkpoints/job/chk-1"));
    Files.createFile(older.resolve("_metadata"));
    Path newer = unreadable("checkpoints/job/chk-2/_metadata").getParent();

    assertThat(ServeCheckpoints.newest(folder)).contains(newer);
    assertThatIOException().isThrownBy(new CheckpointFiles(newer)::verify);
  }

  @Test
  void unreadableChecksumsAreNotSkipped() throws IOException {
    Files.createFile(folder.resolve("_metadata"));
    unreadable(CheckpointFiles.CHECKSUMS);

    assertThatIOException()
        .isThrownBy(new CheckpointFiles(folder)::verify)
        .withMessageContaining(CheckpointFiles.CHECKSUMS);
  }

  private Path unreadable(String name) throws IOException {
    Path file = folder.resolve(name);
    Files.createDirectories(file.getParent());
    return Files.createSymbolicLink(file, file);
  }
}
