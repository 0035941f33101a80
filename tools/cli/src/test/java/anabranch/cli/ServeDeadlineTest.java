// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ServeDeadlineTest {
  @ParameterizedTest
  @ValueSource(ints = {0, 1})
  void roundsWaitForADayUnlessTheOperatorHasSetALimit(int edition) throws ConfigException {
    assertThat(longestRound(edition)).hasDays(1);
    assertThat(longestRound(edition, "round.deadline=2min")).hasMinutes(2);
    assertThat(longestRound(edition, "round.max-deadline=none")).hasMinutes(2);
    assertThat(longestRound(edition, "round.max-deadline=3d")).hasDays(3);
    assertThat(longestRound(edition, "kafka.retention.updates=3h")).hasMinutes(90);
  }

  @Test
  void planIdsStayThoseOfEarlierReleases() throws ConfigException {
    assertThat(config(0).settings()).isEqualTo("federation: f");
    assertThat(config(1).settings()).isEqualTo("federation: f\nround.max-deadline: 1h");
  }

  private static Duration longestRound(int edition, String... more) throws ConfigException {
    return config(edition, more).round().maxDeadline();
  }

  private static FederationConfig config(int edition, String... more) throws ConfigException {
    List<String> settings = new ArrayList<>(List.of(more));
    settings.addAll(List.of("federation=f", "kafka.bootstrap-servers=localhost:1"));
    return ServeDefaults.apply(
        ServeDefaults.of(edition),
        defaults ->
            FederationConfigLoader.loadWithDefaults(null, settings, defaults, warning -> {}));
  }
}
