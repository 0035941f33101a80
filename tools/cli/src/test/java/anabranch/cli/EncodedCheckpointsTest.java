// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.concurrent.TimeUnit;
import org.apache.flink.util.FileUtils;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EncodedCheckpointsTest {

  @TempDir Path root;
  private final StringWriter said = new StringWriter();
  private ServeFolder folder;
  private Path encoded;

  @BeforeEach
  void layOut() throws IOException {
    folder = new ServeFolder(Files.createDirectories(root.resolve("100% #1/state")));
    Files.createDirectory(folder.broker());
    encoded = Path.of(folder.flink().toUri().getRawPath());
  }

  @AfterEach
  void removeWhatLiesOutside() throws IOException {
    FileUtils.deleteDirectory(Path.of(root.toUri().getRawPath()).toFile());
  }

  /** Every start of the earlier release began without state, and counted from 1 again. */
  @Test
  void latestCheckpointIsResumedWhateverItsNumber() throws IOException {
    checkpoint(folder.flink(), "before-the-move/chk-90", 1);
    checkpoint(encoded, "first/chk-40", 2);
    checkpoint(encoded, "second/chk-3", 3);

    adopt();

    assertThat(ServeCheckpoints.newest(folder.flink()))
        .contains(folder.flink().resolve("checkpoints/second/chk-3"));
    Path earlier = folder.flink().resolve("checkpoints.earlier-1");
    assertThat(earlier.resolve("first/chk-40/_metadata")).hasContent("first/chk-40");
    assertThat(earlier.resolve("before-the-move/chk-90/_metadata")).exists();
    assertThat(encoded.getParent()).doesNotExist();
  }

  @Test
  void interruptedAdoptionIsCompleted() throws IOException {
    checkpoint(encoded, "copied/chk-7", 1);
    checkpoint(folder.flink(), "copied/chk-7", 1);
    checkpoint(encoded, "half/chk-2", 2);
    Files.createDirectories(folder.flink().resolve("checkpoints.unfinished/chk-2"));

    adopt();

    assertThat(folder.flink().resolve("checkpoints/half/chk-2/_metadata")).hasContent("half/chk-2");
    assertThat(folder.flink().resolve("checkpoints.earlier-1/copied/chk-7/_metadata")).exists();
    assertThat(encoded).doesNotExist();
  }

  @Test
  void anotherServeFolderWithTheEncodedNameIsLeftAlone() throws IOException {
    checkpoint(encoded, "theirs/chk-5", 1);
    Files.createDirectory(encoded.resolveSibling("broker"));

    adopt();

    assertThat(encoded.resolve("checkpoints/theirs/chk-5/_metadata")).exists();
    assertThat(ServeCheckpoints.newest(folder.flink())).isEmpty();
    assertThat(said.toString()).isEmpty();
  }

  private void adopt() throws IOException {
    new EncodedCheckpoints(folder).adopt(new PrintWriter(said, true));
  }

  private static void checkpoint(Path flink, String name, int day) throws IOException {
    Path file = Files.createDirectories(flink.resolve("checkpoints/" + name)).resolve("_metadata");
    Files.setLastModifiedTime(Files.writeString(file, name), FileTime.from(day, TimeUnit.DAYS));
  }
}
