// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.client.testkit.TestModel;
import anabranch.client.testkit.TestRound;
import anabranch.protocol.Bytes;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentEncoder;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PrivacyClaim;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.TrainingSettings;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What a site is told about its privacy, and that its noise is secret. */
class SitePrivacyStatementsTest {
  @ParameterizedTest
  @CsvSource({"JOB, declared by the job", "CLIENTS, self-declared", "TRAINING, self-declared"})
  void epsilonIsLabelledInTheFloorAndInRefusals(Noise.By by, String label) {
    PrivacyFloor floor = budget(by);

    assertThat(floor.caveats()).singleElement().asString().contains("ε = 0.1", label);
    assertThatThrownBy(() -> new Protector(floor, null, null).admit(plan(by, ""), 100))
        .hasMessageContaining(label);
  }

  @Test
  void withdrawnEpsilonIsStillEnforcedButNoLongerClaimed() {
    Protector protector = new Protector(budget(Noise.By.JOB), null, null);

    assertThatThrownBy(() -> protector.admit(plan(Noise.By.JOB, "stop.metric"), 100))
        .hasMessageContaining("(withdrawn)");
  }

  @ParameterizedTest
  @CsvSource({
    "MASKED, , , --job-key and --openers",
    "MASKED, ab, , --openers",
    "MASKED, , cd, --job-key",
    "SEALED, , , --job-key"
  })
  void protectionWithoutPinnedKeysIsAcceptedButNotClaimed(
      Protection.Kind kind, String jobKey, String openers, String missing) {
    assertThat(new PrivacyFloor(kind, jobKey, openers, null, null, 0, 0).caveats())
        .first()
        .asString()
        .contains("is not guaranteed")
        .endsWith("with " + missing);
  }

  @Test
  void pinnedKeysLeaveOnlyWhatASumReveals() {
    assertThat(new PrivacyFloor(Protection.Kind.MASKED, "ab", "cd", null, null, 0, 0).caveats())
        .satisfiesExactly(
            caveat -> assertThat(caveat).contains("if only this site does"),
            caveat -> assertThat(caveat).contains("vote", "sign"));
  }

  @Test
  void noiseDiffersBetweenTwoAnswersToTheSamePlanWithTheSameSeed() {
    assertThat(noisedZeros()).isNotEqualTo(noisedZeros());
  }

  private static Bytes noisedZeros() {
    Plan plan = plan(Noise.By.CLIENTS, "");
    SegmentUpdate zeros =
        new SegmentEncoder()
            .encode(0, new float[160], 0, 160, Reference.DELTA, EncodingSettings.DENSE_F32, 0);
    List<SegmentUpdate> sent = new ArrayList<>();
    new Protector(PrivacyFloor.NONE, null, null)
        .begin(
            TestRound.opening(plan, "model", 2, 0),
            TestModel.TINY.manifest(),
            new ClientUpdate("ann", 1, 1, 1, 0, 1, 100, Map.of(), List.of()))
        .protect(
            List.of(zeros), Map.of(0, TestModel.TINY.initial().get(0)), plan.seed(), sent::add);
    return sent.get(0).values();
  }

  private static PrivacyFloor budget(Noise.By by) {
    return new PrivacyFloor(Protection.Kind.PLAIN, null, null, null, by, 0.1, 1e-5);
  }

  private static Plan plan(Noise.By by, String withdrawal) {
    TrainingSettings training =
        new TrainingSettings(1, 20, 0.1, 0, 0, Map.of()).withNoise(new Noise(by, 1, 1, 1, 0, 1e-5));
    return TestRound.plan(
        1,
        List.of(0),
        PrivacyClaim.withWithdrawal(training, withdrawal),
        EncodingSettings.DENSE_F32);
  }
}
