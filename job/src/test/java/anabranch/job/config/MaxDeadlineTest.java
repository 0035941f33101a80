// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.round.RoundPolicy;
import java.time.Duration;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class MaxDeadlineTest {

  @Test
  void deadlinesAreFixedWithoutTheKey() throws ConfigException {
    RoundPolicy round = load("round.deadline=7min");

    assertThat(round.maxDeadline()).hasMinutes(7);
    assertThat(round.evaluation().maxDeadline()).hasMinutes(7);
  }

  @Test
  void evaluationIsExtendedUnlessItHasItsOwnDeadline() throws ConfigException {
    assertThat(load("round.max-deadline=3h").evaluation().maxDeadline()).hasHours(3);
    assertThat(load("round.max-deadline=3h", "evaluation.deadline=2min").evaluation().maxDeadline())
        .hasMinutes(2);
  }

  @Test
  void unmaskingIsExtendedUnlessItHasItsOwnDeadline() throws ConfigException {
    assertThat(maxOpeningDeadline()).isNull();
    assertThat(maxOpeningDeadline("round.max-deadline=3h")).hasHours(3);
    assertThat(maxOpeningDeadline("round.max-deadline=3h", "protection.opening-deadline=1min"))
        .isNull();
  }

  @Test
  void waitForTheQuorumNeedsAMaximumAndCoversUnmasking() throws ConfigException {
    String waits = "round.wait-for-quorum=true";
    String max = "round.max-deadline=3h";

    assertThat(load(waits, max).waitsForQuorum()).isTrue();
    assertThat(privacy(waits, max).openingDeadline()).hasHours(3);
    assertThat(privacy(waits, max, "protection.opening-deadline=1min").openingDeadline())
        .hasMinutes(1);
    assertThatThrownBy(() -> load(waits))
        .hasMessageContainingAll("round.wait-for-quorum", "round.max-deadline is 'none'");
  }

  private static Duration maxOpeningDeadline(String... settings) throws ConfigException {
    return privacy(settings).maxOpeningDeadline();
  }

  private static PrivacyPolicy privacy(String... settings) throws ConfigException {
    Stream<String> masked =
        Stream.of(
            "federation=f",
            "kafka.bootstrap-servers=localhost:1",
            "protection.kind=masked",
            "protection.key-file=job.key",
            "protection.job-key=" + "ab".repeat(32),
            "protection.openers=1/%1$s/%1$s".formatted("ab".repeat(32)));
    return FederationConfigLoader.load(null, Stream.concat(masked, Stream.of(settings)).toList())
        .privacy();
  }

  @Test
  void maximumBelowTheDeadlineIsRefused() {
    assertThatThrownBy(() -> load("round.max-deadline=1min"))
        .isInstanceOf(ConfigException.class)
        .hasMessageContainingAll("round.max-deadline", "shorter than round.deadline, 2min");
  }

  private static RoundPolicy load(String... settings) throws ConfigException {
    Stream<String> required = Stream.of("federation=f", "kafka.bootstrap-servers=localhost:1");
    return FederationConfigLoader.load(null, Stream.concat(required, Stream.of(settings)).toList())
        .round();
  }
}
