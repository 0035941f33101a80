// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.TestRuns;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RunProtectionTest {
  @TempDir Path folder;

  @ParameterizedTest
  @CsvSource({
    "3, true, , , masked,",
    "3, false, , , masked,",
    "2, true, , , plain,",
    "3, true, protection.kind=plain, , plain,",
    "3, true, protection.kind=sealed, , sealed,",
    "3, false, , protection.kind=plain, plain,",
    "3, true, privacy.preset=masked-top-k, , masked,",
    "5, true, cohort.size=3, , masked,",
    "5, true, aggregation.rule=median, , plain, aggregation.rule",
    "5, true, , aggregation.rule=median, plain, aggregation.rule",
    "5, false, , aggregation.rule=median, masked,",
    "5, true, round.quorum=4, , plain, round.quorum",
  })
  void runOfThreeSitesIsMaskedUnlessItsSettingsExcludeThat(
      int sites, boolean trains, String own, String ofServer, String kind, String obstacle)
      throws Exception {
    RunSettings server = server(ofServer, folder.resolve("key"));

    RunProtection chosen = RunProtection.choose(server, parsed(own), sites, trains, List.of());

    assertThat(server.validate(chosen.settings(), sites).publicSettings())
        .containsEntry("protection.kind", kind);
    if (obstacle == null) {
      assertThat(chosen.warnings()).isEmpty();
    } else {
      assertThat(chosen.warnings()).singleElement().asString().contains("consent", obstacle);
    }
  }

  @Test
  void unmaskingServersLetAMaskedRunDoWithoutASite() throws Exception {
    RunSettings server = server(null, folder.resolve("key"));

    RunProtection chosen =
        RunProtection.choose(server, parsed("round.quorum=4"), 5, true, List.of("one", "two"));

    assertThat(chosen.settings()).containsEntry("protection.kind", "masked");
    assertThat(RunSettings.masksBetweenSites(chosen.settings())).isFalse();
  }

  @Test
  void clusterWithoutAKeySaysWhyItsRunsAreNotMasked() throws Exception {
    RunProtection chosen = RunProtection.choose(server(null, null), Map.of(), 3, true, List.of());

    assertThat(chosen.warnings()).singleElement().asString().contains("--job-key");
  }

  @Test
  void storedRunWithoutAProtectionStaysPlain() throws Exception {
    RunSettings server = server(null, folder.resolve("key"));
    Run run = TestRuns.store(new RunStore(folder), 1, List.of("a", "b", "c"), Map.of());

    assertThat(RunSettings.load(server.ofJob(run.definition(), null)).publicSettings())
        .containsEntry("protection.kind", "plain");
  }

  private static RunSettings server(String setting, Path key) throws Exception {
    Map<String, String> all = new HashMap<>(TestRuns.SERVER);
    all.putAll(parsed(setting));
    return new RunSettings(all, key);
  }

  private static Map<String, String> parsed(String setting) {
    return setting == null ? Map.of() : Map.of(setting.split("=")[0], setting.split("=")[1]);
  }
}
