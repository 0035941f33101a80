// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.experiments.asynchrony.Asynchrony;
import anabranch.experiments.compression.Compression;
import anabranch.experiments.memory.Memory;
import anabranch.experiments.method.Innovation;
import anabranch.experiments.method.Personal;
import anabranch.experiments.privacy.Privacy;
import anabranch.experiments.robust.Robust;
import anabranch.experiments.sampling.Sampling;
import anabranch.experiments.scalefl.Scalefl;
import anabranch.experiments.scalefl.ScaleflCifar;
import anabranch.experiments.survey.Survey;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The results that the project publishes, and the hundreds of runs that they rest on. */
class PublishedResultsTest {

  private static final Path RESULTS = Path.of("results");
  private static final Path PUBLISHED = Path.of("published");

  @TempDir Path output;

  static List<Experiment<?>> experiments() {
    return List.of(
        new Compression(),
        new Scalefl(),
        new ScaleflCifar(),
        new Robust(),
        new Asynchrony(),
        new Sampling(),
        new Memory(),
        new Privacy(),
        new Innovation(),
        new Personal(),
        new Survey());
  }

  /** A component that is added to settings, or a key that is renamed, would lose all runs. */
  @ParameterizedTest
  @MethodSource("experiments")
  <S extends Settings> void everyRunHasTheNameOfItsSettings(Experiment<S> experiment)
      throws Exception {
    RunFolder<S> folder = RunFolder.of(RESULTS, experiment);

    assertThat(
            Stream.concat(
                folder.all().stream().map(run -> run.settings().hash() + ".json"),
                folder.divergences().stream().map(run -> run.settings().hash() + ".diverged.json")))
        .isNotEmpty()
        .containsExactlyInAnyOrderElementsOf(
            new RunArchive(PUBLISHED.resolve(experiment.name() + ".jsonl")).read().keySet());
  }

  @ParameterizedTest
  @MethodSource("experiments")
  <S extends Settings> void pageFollowsFromTheRuns(Experiment<S> experiment) throws Exception {
    Path pages = Files.createDirectories(output.resolve("dev/experiments/results"));
    Path archives = Files.createDirectories(output.resolve("dev/experiments/published"));
    // A page may quote the runs of other experiments.
    for (Experiment<?> each : experiments()) {
      String archive = each.name() + ".jsonl";
      Files.copy(PUBLISHED.resolve(archive), archives.resolve(archive));
    }
    PrintStream nowhere =
        new PrintStream(new ByteArrayOutputStream(), true, StandardCharsets.UTF_8);

    new ExperimentRunner<>(experiment, pages, experiment.scale(), nowhere).report();

    String page = experiment.name() + ".md";
    try (Stream<Path> files = Files.list(pages)) {
      for (Path file : files.filter(found -> found.toString().matches(".*\\.(md|svg)")).toList()) {
        Path published = RESULTS.resolve(file.getFileName());
        if (Boolean.getBoolean("docs.write")) {
          Files.writeString(published, Files.readString(file));
        }
        assertThat(Files.readString(published))
            .as("%s is outdated; run this test with -Ddocs.write=true", published)
            .isEqualTo(Files.readString(file));
        assertThat(Files.size(file)).as("bytes of %s", published).isLessThan(50_000);
      }
    }
    assertThat(pages.resolve(page)).exists();
  }

  @Test
  void whoRepeatsATableElsewhereHasItsKnobsAndNoneOfItsResults() throws Exception {
    Memory memory = new Memory();
    new ExperimentRunner<>(
            memory,
            output,
            memory.scale(),
            new PrintStream(new ByteArrayOutputStream(), true, StandardCharsets.UTF_8))
        .takeTuningOf(RESULTS);

    assertThat(runs(memory, output).all()).isEmpty();
    assertThat(runs(memory, output).tuning().choices())
        .isNotEmpty()
        .containsExactlyElementsOf(runs(memory, RESULTS).tuning().choices());
  }

  @Test
  void longerScaleflRunsKeepThePublishedTuning() throws Exception {
    var published = runs(new Scalefl(), RESULTS);

    assertThat(published.withRounds(480).tuning().choices())
        .isNotEmpty()
        .containsExactlyElementsOf(published.tuning().choices());
  }

  private static <S extends Settings> Runs<S> runs(Experiment<S> experiment, Path results)
      throws IOException {
    RunFolder<S> folder = RunFolder.of(results, experiment);
    return new Runs<>(experiment, folder.all(), folder.divergences(), experiment.scale());
  }
}
