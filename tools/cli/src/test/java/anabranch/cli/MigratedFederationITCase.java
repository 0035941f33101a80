// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.topic.RoundReportReader;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.protocol.message.RoundReport;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A migrated federation ends with the same model as release 7e029bc running by itself. */
@Timeout(300)
@Tag("slow")
@Tag("manual")
class MigratedFederationITCase {
  @TempDir Path directory;

  @Test
  void commandsOfTheGuideContinueAStagedFederation() throws Exception {
    LegacyFixture old = LegacyFixture.open("staged", directory);
    Map<String, Object> values =
        Map.of(
            "clinic", "staged",
            "OLD_SAVEPOINT", old.file("savepoint"),
            "NEW_SAVEPOINT", directory.resolve("savepoint"),
            "OLD_STATE", old.file("clients/site-0"),
            "NEW_STATE", directory.resolve("site-0"),
            "model.safetensors", directory.resolve("model.safetensors"));
    List<String> commands =
        Files.readAllLines(Path.of("../../docs/migrating.md")).stream()
            .filter(line -> line.startsWith("anabranch "))
            .toList();
    assertThat(commands).hasSize(5);
    for (String command : commands) {
      old.succeed(
          command.contains("--config old.yaml") ? "staged" : "documented",
          Stream.of(command.replaceAll("^anabranch | --config \\S+", "").split(" "))
              .map(word -> values.getOrDefault(word, word))
              .toArray());
    }

    List<RoundReport> reports =
        continueToTheEnd(
            old, "documented", JobStart.PLAIN.from(directory.resolve("savepoint").toString()));

    assertThat(describe(reports)).isEqualTo(Files.readAllLines(old.file("reference-rounds.txt")));
  }

  @ParameterizedTest
  @CsvSource({"rocksdb, savepoint, 2", "plain, checkpoint, 1"})
  void everyStateFormatContinues(String name, String state, int parallelism) throws Exception {
    LegacyFixture old = LegacyFixture.open(name, directory);
    String federation = name + "-from-" + state;
    Path written = directory.resolve("written");
    String report =
        old.succeed(
            federation,
            "migrate",
            "federation",
            "--from",
            name,
            "--savepoint",
            old.file(state),
            "--output",
            written);
    assertThat(report.contains("'downlink.feedback: plain'"))
        .isEqualTo(Files.readString(old.file("federation.yaml")).contains("downlink"));
    // Operators copy it to the cluster's storage.
    Path moved = Files.move(written, directory.resolve("moved"));

    List<RoundReport> reports =
        continueToTheEnd(old, federation, JobStart.PLAIN.at(parallelism).from(moved.toString()));

    assertThat(describe(reports)).isEqualTo(Files.readAllLines(old.file("reference-rounds.txt")));
  }

  @Test
  @Tag("full")
  void withoutSavepointTheOpenRoundIsAbandoned() throws Exception {
    LegacyFixture old = LegacyFixture.open("plain", directory);
    assertThat(old.succeed("topics-only", "migrate", "federation", "--from", "plain"))
        .contains("ABANDONED", "'aggregation.grid: fixed'");

    List<RoundReport> reports =
        continueToTheEnd(old, "topics-only", JobStart.PLAIN, "aggregation.grid=fixed");

    assertThat(reports)
        .extracting(report -> report.round() + " " + report.outcome() + " " + report.modelVersion())
        .containsExactly(
            "1 COMPLETED 1", "2 COMPLETED 2", "3 ABANDONED 2", "4 COMPLETED 3", "5 COMPLETED 4");
  }

  @Test
  void jobRefusesTheOldSavepointAndNamesTheMigration() throws Exception {
    LegacyFixture old = LegacyFixture.open("plain", directory);
    old.succeed("old-savepoint", "migrate", "federation", "--from", "plain");
    FederationConfig config =
        FederationConfigLoader.load(
            old.file("federation.yaml"), LegacyFixture.settings("old-savepoint"));

    try (LocalFederation federation = LocalFederation.of(servers -> config).shared().prepare()) {
      assertThatThrownBy(
              () -> {
                federation.submit(JobStart.PLAIN.from(old.file("savepoint").toString()));
                while (true) {
                  federation.requireHealth();
                  Thread.sleep(100);
                }
              })
          .hasMessageContainingAll("7e029bc", "anabranch migrate federation --savepoint");
    }
  }

  private List<RoundReport> continueToTheEnd(
      LegacyFixture old, String name, JobStart start, String... more) throws Exception {
    List<String> settings = new ArrayList<>(LegacyFixture.settings(name));
    settings.addAll(List.of(more));
    settings.addAll(
        List.of(
            "round.max-samples=1000000",
            "model.max-exponent.parameters=16",
            "model.max-exponent.buffers=16",
            "downlink.feedback=plain"));
    FederationConfig config = FederationConfigLoader.load(old.file("federation.yaml"), settings);
    List<Participant> clients = new ArrayList<>();
    List<RoundReport> reports = new ArrayList<>();
    try (LocalFederation federation = LocalFederation.of(servers -> config).shared().prepare();
        RoundReportReader reader = new RoundReportReader(LegacyFixture.kafka(), config.topics())) {
      for (int client = 0; client < 3; client++) {
        String id = "site-" + client;
        Path state = directory.resolve(id);
        old.succeed(
            name, "migrate", "client", "--state", old.file("clients/" + id), "--output", state);
        clients.add(
            new Participant(
                ParticipantSettings.of(config.topics(), LegacyFixture.kafka(), id).withState(state),
                new Trainer(client),
                ParticipantListener.NONE));
      }
      federation.submit(start);
      clients.forEach(Participant::start);
      int versions = Files.readAllLines(old.file("reference-rounds.txt")).size();
      while (reports.stream().noneMatch(report -> report.modelVersion() == versions)) {
        federation.requireHealth();
        reports.addAll(reader.poll(Duration.ofMillis(200)));
      }
    } finally {
      clients.forEach(Participant::leave);
      clients.forEach(Participant::close);
    }
    assertThat(old.export(name))
        .as(String.join("\n", describe(reports)))
        .isEqualTo(LegacyFixture.tensors(old.file("reference.safetensors")));
    return reports;
  }

  private static List<String> describe(List<RoundReport> reports) {
    return reports.stream()
        .map(report ->
            "%d %s %d %d %s %s %s"
                .formatted(
                    report.round(),
                    report.outcome(),
                    report.modelVersion(),
                    report.stage(),
                    report.plan().lambda(),
                    report.deltaNorm(),
                    report.movement()))
        .toList();
  }

  /** The training of {@code MakeFixtures.java}. */
  private record Trainer(int client) implements LocalTrainer {
    @Override
    public long samples() {
      return 10 + 7 * client;
    }

    @Override
    public TrainingResult train(TrainingTask task) {
      Map<Integer, float[]> blocks = new HashMap<>();
      for (int block : task.trainBlocks()) {
        float[] weights = task.weights().get(block).clone();
        Random random = new Random(31L * Arrays.hashCode(weights) + client);
        for (int i = 0; i < weights.length; i++) {
          weights[i] +=
              (float) ((0.1 + task.lambda()) * (random.nextDouble() - 0.5) - 1.7 * weights[i]);
        }
        blocks.put(block, weights);
      }
      return new TrainingResult(
          blocks,
          samples(),
          Map.of("loss", 1.0 / (1 + client), "nhsicX", 0.25, "nhsicY", 0.5, "nhsicBatch", 20.0));
    }
  }
}
