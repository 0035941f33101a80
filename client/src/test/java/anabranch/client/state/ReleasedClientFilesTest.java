// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import anabranch.client.invitation.Invitation;
import anabranch.client.method.ErrorFeedback;
import anabranch.client.protection.PrivacyFloor;
import anabranch.client.protection.Protector;
import anabranch.client.protection.Refused;
import anabranch.client.testkit.TestModel;
import anabranch.client.testkit.TestRound;
import anabranch.client.train.TrainingResult;
import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.ModelKey;
import anabranch.protocol.privacy.OpenerKey;
import anabranch.protocol.signature.ClientKey;
import java.io.IOException;
import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The files that release 42278f1d left at a site: state, invitation and keys. */
class ReleasedClientFilesTest {
  static final Path FIXTURES = Path.of("src/test/resources/releases/42278f1d");

  /** At δ = 1e-5, two rounds cost ε = 2.94, three 3.71 and four 4.38. */
  static final Noise NOISE = new Noise(Noise.By.CLIENTS, 2, 1, 1, 4, 1e-5);

  @TempDir Path directory;

  private final Properties expected = new Properties();

  @BeforeEach
  void copyState() throws IOException {
    try (Stream<Path> files = Files.list(FIXTURES.resolve("state"));
        Reader reader = Files.newBufferedReader(FIXTURES.resolve("expected.properties"))) {
      for (Path file : files.toList()) {
        Files.copy(file, directory.resolve(file.getFileName()));
      }
      expected.load(reader);
    }
  }

  @Test
  void pendingUpdateIsResumedWithItsAcknowledgedParts() throws Exception {
    try (ClientState state = ClientState.open(directory, "demo", "ann")) {
      PendingUpdate pending = state.pending().orElseThrow();
      ClientUpdate second = Records.decodeClientUpdate(pending.parts().part(1));

      assertThat(Long.toString(state.session())).isEqualTo(expected.get("session"));
      assertThat(state.hasAnswered(2)).isTrue();
      assertThat(pending.metrics()).isEqualTo(Map.of("loss", 0.5));
      assertThat(pending.parts().isAcknowledged(0)).isTrue();
      assertThat(pending.parts().isAcknowledged(1)).isFalse();
      assertThat(List.of(second.session(), second.planId(), second.samples()))
          .containsExactly(state.session(), 2L, 100L);
    }
  }

  @Test
  void receiptDecidesWhichResidualTheNextRoundUses() {
    try (ClientState state = ClientState.open(directory, "demo", "ann")) {
      state.folded();
      assertThat(nextResidual(state)).isEqualTo(residual(2));
    }
  }

  @Test
  void earlierResidualRemainsIfThePendingUpdateIsNotFolded() {
    try (ClientState state = ClientState.open(directory, "demo", "ann")) {
      state.notFolded();
      assertThat(nextResidual(state)).isEqualTo(residual(1));
    }
  }

  @Test
  void runFileNamesItsRunAndRollbacks() throws IOException {
    Files.copy(
        FIXTURES.resolveSibling("e8369d43").resolve("run.json"), directory.resolve("run.json"));
    try (StateDirectory files = StateDirectory.open(directory)) {
      assertThat(files.readRun())
          .isEqualTo(new StoredRun(1_700_000_000_000L, "ab".repeat(32), 41, 2));
    }
  }

  @Test
  void spentPrivacyBudgetStaysSpent() {
    Protector protector =
        new Protector(PrivacyFloor.of(Protection.PLAIN, NOISE, null), null, directory);

    protector.admit(noisyPlan(3), 100);
    protector.release(noisyPlan(3), 100, new TrainingResult(Map.of(), 100, Map.of()));

    assertThatExceptionOfType(Refused.class).isThrownBy(() -> protector.admit(noisyPlan(4), 100));
  }

  @Test
  void invitationHasItsLoginAndKey() throws IOException {
    Invitation invitation = Invitation.read(FIXTURES.resolve("ann.invite"));

    assertThat(invitation).hasToString("ann in demo at localhost:9092");
    assertThat(invitation.access().settings())
        .containsEntry("sasl.username", "ann")
        .containsEntry("sasl.password", "test-only");
    assertThat(invitation.settings().clientId()).isEqualTo("ann");
    assertThat(invitation.key()).isEqualTo(ClientKey.read(FIXTURES.resolve("client.key")));
    assertThat(invitation.key().publicKey().toHex()).isEqualTo(expected.get("client"));
  }

  @Test
  void keyFilesHoldTheSameKeys() throws IOException {
    ExchangeKey exchange = ExchangeKey.read(FIXTURES.resolve("exchange.key"));
    OpenerKey opener = OpenerKey.read(FIXTURES.resolve("opener-2.key"));
    Bytes sealed = ExchangeKey.seal(expected.getProperty("exchange"), "test", new byte[] {7});

    assertThat(exchange.open("test", sealed).orElseThrow()).containsExactly(7);
    assertThat(opener.number()).isEqualTo(2);
    assertThat(opener.openers().fingerprint()).isEqualTo(expected.get("openers"));
    for (String cipher : List.of("lwe", "paillier")) {
      assertThat(ModelKey.read(FIXTURES.resolve(cipher + ".key")).fingerprint())
          .isEqualTo(expected.get(cipher));
    }
    assertThat(ModelKey.accept(FIXTURES.resolve("lwe.dealt"), exchange).fingerprint())
        .isEqualTo(expected.get("lwe"));
  }

  private static float[] nextResidual(ClientState state) {
    return state
        .methodState(opening(3), TestModel.TINY.manifest())
        .vector(ErrorFeedback.RESIDUAL, 1, float[]::new);
  }

  static Announcement opening(long round) {
    return TestRound.opening(
        TestRound.plan(round, List.of(0, 1), EncodingSettings.DENSE_F32), "model", 2, round - 1);
  }

  static float[] residual(int round) {
    float[] values = new float[90];
    for (int i = 0; i < values.length; i++) {
      values[i] = round + i / 128f;
    }
    return values;
  }

  static Plan noisyPlan(long round) {
    TrainingSettings training = new TrainingSettings(1, 20, 0.1, 0, 0, Map.of()).withNoise(NOISE);
    return TestRound.plan(round, List.of(0, 1), training, EncodingSettings.DENSE_F32);
  }
}
