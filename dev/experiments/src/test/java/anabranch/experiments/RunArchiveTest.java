// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.experiments.compression.Compression;
import anabranch.experiments.compression.CompressionSettings;
import anabranch.testbed.federation.DivergedException;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs written to a repository's {@code dev/experiments/results} end up in its archive. */
class RunArchiveTest {

  private static final Compression EXPERIMENT = new Compression();

  @TempDir Path repository;

  private Path pages;
  private Path archive;

  @BeforeEach
  void createRepository() throws IOException {
    pages = Files.createDirectories(repository.resolve("dev/experiments/results"));
    archive =
        Files.createDirectories(repository.resolve("dev/experiments/published"))
            .resolve("compression.jsonl");
  }

  @Test
  void reportArchivesNewRunsAndKeepsEarlierOnes() throws Exception {
    RunFolder<CompressionSettings> folder = RunFolder.of(pages, EXPERIMENT);
    folder.fill(run(1).settings(), settings -> run(1));
    report(pages);
    List<String> first = Files.readAllLines(archive);

    folder.fill(run(2).settings(), settings -> run(2));
    folder.fill(
        run(3).settings(),
        settings -> {
          throw new DivergedException("value 0 is NaN");
        });
    assertThat(folder.all()).containsExactlyInAnyOrder(run(1), run(2));
    report(pages);

    assertThat(Files.readAllLines(archive)).hasSize(3).containsAll(first);
    assertThat(pages.resolve("runs/compression")).isDirectoryNotContaining("glob:**.json");
    assertThat(folder.all()).containsExactlyInAnyOrder(run(1), run(2));
    assertThat(folder.hasDiverged(run(3).settings())).isTrue();
    assertThat(folder.fill(run(1).settings(), settings -> run(1))).isFalse();
  }

  @Test
  void otherOutputDirectoriesKeepOneFilePerRun() throws Exception {
    Path output = repository.resolve("runs/results");
    RunFolder.of(output, EXPERIMENT).fill(run(1).settings(), settings -> run(1));

    report(output);

    assertThat(output.resolve("runs/compression/" + run(1).settings().hash() + ".json")).exists();
    assertThat(archive).doesNotExist();
  }

  @Test
  void damagedArchiveIsReportedAndNoRunIsDeleted() throws Exception {
    RunFolder.of(pages, EXPERIMENT).fill(run(1).settings(), settings -> run(1));
    Files.writeString(archive, "{\"file\":\n");

    assertThatThrownBy(() -> report(pages)).hasMessageContainingAll("line 1", "compression.jsonl");
    assertThat(pages.resolve("runs/compression")).isDirectoryContaining("glob:**.json");
  }

  private static Run<CompressionSettings> run(long seed) {
    return TestRuns.run(
        EXPERIMENT, new Cell("fedavg", "shard(2)", seed), EXPERIMENT.grid().usual(), 30, 70.1);
  }

  private static void report(Path output) throws IOException {
    PrintStream silent =
        new PrintStream(OutputStream.nullOutputStream(), true, StandardCharsets.UTF_8);
    new ExperimentRunner<>(EXPERIMENT, output, TestRuns.scale(EXPERIMENT), silent).report();
  }
}
