// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.udf.stage.StageSchedule;
import org.junit.jupiter.api.Test;

class SchedulePresetTest {

  @Test
  void scaleflImpliesGrowthAndBothRanges() throws ConfigException {
    FederationConfig preset = Configurations.with("schedule.preset=scalefl");
    FederationConfig spelledOut =
        Configurations.with(
            "schedule.blocks=round-robin",
            "curriculum.lambda.from=1",
            "curriculum.lambda.to=0.1",
            "curriculum.gamma.from=0.1",
            "curriculum.gamma.to=1");

    assertThat(preset.schedule()).isEqualTo(spelledOut.schedule());
    assertThat(preset.curriculum()).isEqualTo(spelledOut.curriculum());
  }

  @Test
  void explicitKeysOverrideThePreset() throws ConfigException {
    FederationConfig config =
        Configurations.with(
            "schedule.preset=scalefl",
            "schedule.blocks=sequential",
            "curriculum.lambda.from=0",
            "curriculum.lambda.to=0");

    assertThat(config.schedule().order()).isEqualTo(StageSchedule.Order.SEQUENTIAL);
    assertThat(config.curriculum())
        .isEqualTo(
            Configurations.with("curriculum.gamma.from=0.1", "curriculum.gamma.to=1").curriculum());
  }

  @Test
  void aMisspelledPresetIsTheOnlyError() {
    assertThat(Configurations.wrongPaths("schedule.preset=scale", "curriculum.kind=adaptive"))
        .containsExactly("schedule.preset");
  }
}
