// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.TestRuns;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RowCountsTest {
  private static final List<String> SITES = List.of("a", "b", "c", "d");

  @TempDir Path folder;

  @ParameterizedTest
  @CsvSource({
    "round.limit=3,",
    "encoding.preset=shared-grid,",
    "encoding.preset=shared-low-rank(4),",
    "encoding.preset=subsample(0.1),",
    "round.max-samples=1,",
    "noise.by=clients,",
    "noise.by=training, noise.by",
    "cohort.min-samples=10, cohort.min-samples",
    "round.max-samples=500, round.max-samples",
    "round.max-weight-ratio=20, round.max-weight-ratio",
    "protection.bits=28, protection.bits",
    "privacy.preset=masked-top-k, protection.bits",
    "cohort.size=3, round.quorum",
  })
  void onlySomeSettingsNeedTheSingleCounts(String setting, String expected) throws Exception {
    Map<String, String> requested =
        new HashMap<>(Map.of("protection.kind", "masked", "protection.scheme", "between-sites"));
    requested.put(setting.split("=")[0], setting.split("=")[1]);
    RunSettings server = new RunSettings(TestRuns.SERVER, folder.resolve("key"));
    Map<String, String> settings = server.resolve(requested, SITES.size(), true);
    Map<String, Object> fields =
        Map.of(
            "settings",
            settings,
            "effective",
            server.validate(settings, SITES.size()).publicSettings());

    assertThat(
            RowCounts.neededBy(TestRuns.store(new RunStore(folder), 1, SITES, fields).definition()))
        .isEqualTo(expected);
  }
}
