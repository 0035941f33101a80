// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.privacy.KeyGroup;
import anabranch.protocol.privacy.OpenerIdentity;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.jobs.ClusterCheckpoints;
import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.sites.KeyGroups;
import anabranch.server.runs.sites.Offers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Opens a folder of format 1, which the Python package's tests read too. */
class RunStoreTest {
  private static final Path FIXTURE = Path.of("../../python/tests/fixtures/runs-1");

  @TempDir Path folder;

  private RunStore copy() throws IOException {
    Path source = FIXTURE.resolve(RunStore.NAME);
    try (Stream<Path> files = Files.walk(source)) {
      for (Path file : files.skip(1).toList()) {
        Files.copy(file, folder.resolve(source.relativize(file)));
      }
    }
    return new RunStore(folder);
  }

  @Test
  void storedRunsOpenWhole() throws IOException {
    List<Run> runs = copy().all(warning -> {});
    assertThat(runs).extracting(Run::id).contains(2, 3, 4, 5, 6, 10);
    for (Run run : runs) {
      for (var each :
          Map.of(Run.DEFINITION, run.definition(), Run.STATUS, run.status()).entrySet()) {
        assertThat(Documents.JSON.readTree(Documents.encode(each.getValue())))
            .isEqualTo(Documents.JSON.readTree(run.folder().resolve(each.getKey()).toFile()));
      }
    }
  }

  @Test
  void drainedStoreOfAClusterKeepsFlinksStatusAndTheNewestCheckpoint() throws IOException {
    RunStore store = new RunStore(FIXTURE.resolveSibling("cluster-run-1").resolve(RunStore.NAME));
    Run run = store.get(14);

    assertThat(store.isDrained()).isTrue();
    assertThat(run.status().flink().exception())
        .contains("Timed out waiting for a node assignment");
    assertThat(Documents.JSON.readTree(Documents.encode(run.status())))
        .isEqualTo(Documents.JSON.readTree(run.folder().resolve(Run.STATUS).toFile()));
    assertThat(new ClusterCheckpoints(run.checkpoints()).newest(Optional.empty()).orElseThrow())
        .endsWith("/chk-30");
  }

  @Test
  void unfinishedMaskedRunKeepsItsKeysAndFollowsTheServersAddress() throws Exception {
    Run run = copy().get(10);
    RunSettings settings =
        new RunSettings(
            Map.of(
                "federation", "default", "kafka.bootstrap-servers", "moved:1", "round.limit", "99"),
            folder.resolve("job.key"));
    KeyGroups groups = new KeyGroups(folder.resolve("key-groups.json"), settings);
    KeyGroup group = groups.find(run.status().group()).orElseThrow().keys();
    FederationConfig config =
        RunSettings.load(settings.ofJob(run.definition(), groups.openers(run)));

    assertThat(group.fingerprint()).isEqualTo("2e9f51671dc7cf02194b71cdf7d81fb8");
    assertThat(OpenerIdentity.read(FIXTURE.resolve("opener/identity.key")).accept(group).openers())
        .isEqualTo(config.privacy().protection().openers());
    assertThat(config.kafka().bootstrapServers()).isEqualTo("moved:1");
    assertThat(config.round().limit()).isEqualTo(4);
  }

  @Test
  void suspendedRunLeavesTheInboxUntilItIsResumed() throws IOException {
    Run run = copy().get(10);
    assertThat(Documents.encode(inbox(run))).doesNotContain("suspended", "attempt");

    run = TestRuns.suspended(run, Reason.Code.SITES_LOST, null);
    assertThat(inbox(run).suspended()).containsExactly(run.definition().uid());
    assertThat(inbox(run).runs()).isEmpty();

    run =
        TestRuns.after(
            run, new RunEvent.Resumed(List.of()), new RunEvent.SitesSeen(Map.of(), Set.of()));
    assertThat(Documents.encode(inbox(run)))
        .contains(run.definition().uid(), "\"attempt\":1")
        .doesNotContain("suspended");
  }

  private static Inbox inbox(Run run) {
    return Offers.of(
            List.of(run), run.definition().members(), id -> Optional.empty(), null, any -> null)
        .get("north");
  }

  @Test
  void damagedOrNewerRunIsReportedAndItsIdIsNotReused() throws IOException {
    RunStore store = copy();
    Files.writeString(folder.resolve("3/status.json"), "{");
    Files.writeString(folder.resolve("4/run.json"), "{\"format\": 2}");
    store.delete(store.get(10));
    List<String> warnings = new ArrayList<>();

    assertThat(store.all(warnings::add))
        .extracting(Run::id)
        .contains(2, 5)
        .doesNotContain(3, 4, 10);
    assertThat(String.join("\n", warnings))
        .contains("status.json is damaged", "run.json was written by a newer release");
    assertThat(store.nextId()).isEqualTo(18);
  }

  @Test
  void trainingInheritsTheServersSettingsButTotalsDoNot() throws ConfigException {
    RunSettings settings =
        new RunSettings(
            Map.of(
                "federation",
                "f",
                "kafka.bootstrap-servers",
                "host:1",
                "round.quorum",
                "2",
                "aggregation.optimizer",
                "adam"),
            null);

    assertThat(settings.resolve(Map.of(), 5, true))
        .containsEntry("aggregation.optimizer", "adam")
        .containsEntry("cohort.size", "5")
        .doesNotContainKeys("round.quorum", "kafka.bootstrap-servers");
    assertThat(settings.resolve(Map.of("round.quorum", "4"), 5, false))
        .containsEntry("cohort.min-available", "4")
        .doesNotContainKey("aggregation.optimizer");
    for (String key :
        List.of("auth", "plugins", "protection.key-file", "kafka.properties.sasl.jaas.config")) {
      assertThatThrownBy(() -> settings.resolve(Map.of(key, "x"), 5, true))
          .hasMessageContaining("a setting of the server");
    }
  }
}
