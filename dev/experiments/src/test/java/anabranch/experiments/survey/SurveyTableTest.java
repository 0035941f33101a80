// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.survey;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.experiments.Run;
import anabranch.experiments.Runs;
import anabranch.experiments.StoredRuns;
import anabranch.experiments.privacy.ProtectedWorkload;
import anabranch.job.config.EffectiveValue;
import anabranch.job.config.FederationConfigLoader;
import anabranch.testbed.federation.ExecutionMode;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** What the table in {@code dev/experiments/results/survey.md} promises about each of its rows. */
class SurveyTableTest {

  private static final StoredRuns PUBLISHED = StoredRuns.in(Path.of("results"));

  static List<SurveyRow> rows() {
    return SurveyRow.ALL;
  }

  private static PairedRuns paired(SurveyRow row) {
    Runs<?> survey = PUBLISHED.of(new Survey());
    return row.paired(survey);
  }

  @ParameterizedTest
  @MethodSource("rows")
  void settingIsAccepted(SurveyRow row) throws Exception {
    List<String> keys = new ArrayList<>(row.setting());
    keys.addAll(ProtectedWorkload.keysFor(row.setting()).settings());
    keys.addAll(
        List.of(
            "federation=survey",
            "kafka.bootstrap-servers=" + ExecutionMode.NO_BROKER,
            "cohort.size=8",
            "round.limit=40"));

    assertThat(FederationConfigLoader.effective(null, keys))
        .filteredOn(EffectiveValue::given)
        .extracting(EffectiveValue::path)
        .containsAll(row.setting().stream().map(key -> key.split("=")[0]).toList());
  }

  @ParameterizedTest
  @MethodSource("rows")
  void rowHasPairedRunsAndOneThroughKafkaAndFlink(SurveyRow row) {
    PairedRuns paired = paired(row);

    assertThat(paired.differences()).isNotEmpty();
    assertThat(paired.percent(Run::uplinkBytes)).isPositive().isFinite();
    assertThat(paired.clusterRun()).isPresent();
    assertThat(paired.clusterRun().orElseThrow().modelSha256()).hasSize(64);
  }

  /** SCALEFL's experiment spells out the keys of its preset. */
  @ParameterizedTest
  @MethodSource("rows")
  void runsHaveTheSettingOfTheirRow(SurveyRow row) {
    List<String> expected =
        row.system().equals("SCALEFL") ? List.of("schedule.blocks=round-robin") : row.setting();

    assertThat(paired(row).runs().of(row.method(), row.source().scenario()).values())
        .allSatisfy(run -> {
          JsonNode settings = new ObjectMapper().valueToTree(run.settings());
          assertThat(settings.get("configuration"))
              .extracting(JsonNode::asText)
              .containsAll(expected);
        });
  }
}
