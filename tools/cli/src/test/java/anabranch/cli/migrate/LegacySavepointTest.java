// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.migrate;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.legacy.LegacyReports;
import anabranch.protocol.message.RoundReport;
import anabranch.udf.stage.StageProgress;
import java.io.ByteArrayOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LegacySavepointTest {
  @TempDir Path directory;

  private Path fixture() throws Exception {
    Path zip = Path.of(getClass().getResource("/releases/7e029bc/staged.zip").toURI());
    try (FileSystem archive = FileSystems.newFileSystem(zip);
        Stream<Path> files = Files.walk(archive.getPath("/"))) {
      for (Path file : files.skip(1).toList()) {
        Files.copy(file, directory.resolve(file.toString().substring(1)));
      }
    }
    return directory;
  }

  @Test
  void checkpointAndSavepointHoldTheSameState() throws Exception {
    LegacyValues savepoint = LegacySavepoint.read(fixture().resolve("savepoint")).values();
    LegacyValues checkpoint = LegacySavepoint.read(directory.resolve("checkpoint")).values();

    assertThat(savepoint.residuals).hasSize(2);
    assertThat(checkpoint).usingRecursiveComparison().isEqualTo(savepoint);
  }

  @Test
  void unreadFreezeDecisionIsTakenFromTheReports() throws Exception {
    LegacyCoordinator saved = LegacySavepoint.read(fixture().resolve("savepoint")).coordinator();
    byte[] complete = bytes(saved.stages());
    saved.stages().expectNoDecision(saved.snapshot().modelVersion() - 1);
    assertThat(bytes(saved.stages())).isNotEqualTo(complete);
    List<RoundReport> reports =
        Files.readAllLines(directory.resolve("topics.txt")).stream()
            .filter(line -> line.startsWith("rounds "))
            .map(line -> LegacyReports.decode(Base64.getDecoder().decode(line.split(" ")[4])))
            .toList();

    assertThat(bytes(saved.stagesAfter(reports))).isEqualTo(complete);
  }

  private static byte[] bytes(StageProgress stages) throws IOException {
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    stages.write(new DataOutputStream(bytes));
    return bytes.toByteArray();
  }
}
