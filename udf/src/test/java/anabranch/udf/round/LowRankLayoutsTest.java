// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.lowrank.LowRankSum;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Openers;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.ProtocolVersion;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import anabranch.protocol.privacy.Tickets;
import anabranch.udf.message.Fields;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.round.section.StateSections;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** New rounds of {@code shared-low-rank} have the current layout, whoever takes part. */
class LowRankLayoutsTest {
  private static final int OLD = ProtocolVersion.RELEASE_0_5;
  private static final int NEW = ProtocolVersion.CURRENT;
  private static final List<String> SITES = List.of("a", "b", "c");
  private static final List<String> KEYS = List.of("ab".repeat(32));
  private static final EncodingSettings LOW_RANK = new SharedLowRank(14).settings();
  private static final String LOSSY =
      "shared-low-rank is lossy: compare the accuracy with a run without it";

  private ControlPlane plane;
  private long offset = 100;

  @Test
  void newSitesGetTheNewestLayoutAndTheOperatorLearnsOnceThatItIsLossy() {
    start(77, policy(LOW_RANK, false), NEW);

    assertThat(layout()).isEqualTo(4);
    assertThat(round().note()).isEqualTo(LOSSY);
    plane.restart(Duration.ofSeconds(1));
    assertThat(round().note()).isEmpty();
    assertThat(layout()).isEqualTo(4);
  }

  @Test
  void olderSiteThatJoinsLaterIsNamedAndChangesNothing() {
    start(77, policy(LOW_RANK, false), NEW);
    checkIn("late", OLD);
    round();

    assertThat(layout()).isEqualTo(4);
    assertThat(plane.plan().cohort()).isEqualTo(SITES);
    assertThat(round().note()).startsWith("late: not selected");
  }

  @Test
  void siteThatIsDowngradedDuringARoundAddsNothing() {
    start(77, policy(LOW_RANK, false), NEW);
    checkIn("c", ProtocolVersion.PLAIN);
    SITES.forEach(this::send);
    plane.passDeadline();

    assertThat(plane.reports().get(0).outcome()).isEqualTo(RoundOutcome.QUORUM_MISSED);
    assertThat(plane.reports().get(0).note()).contains("c: update rejected (OUTDATED)", "upgrade");
  }

  @Test
  void olderUnmaskingServerIsNamedAndChangesNothing() {
    start(77, policy(LOW_RANK, true), NEW);

    RoundReport failed = maskedRound(3);
    assertThat(failed.outcome()).isEqualTo(RoundOutcome.NOT_OPENED);
    assertThat(failed.note()).contains("unmasking servers [1] is too old");
    plane.pass(Duration.ofSeconds(10));
    assertThat(layout()).isEqualTo(4);
    assertThat(maskedRound(4).outcome()).isEqualTo(RoundOutcome.COMPLETED);
  }

  @ParameterizedTest
  @CsvSource({"none, true", "1e79b084, true", "b423140f, true", "ee4f2105, false"})
  void storedRunContinuesWithTheCurrentLayoutAndSaysSoOnce(String commit, boolean changes)
      throws IOException {
    start(77, policy(LOW_RANK, false), NEW);
    if (commit.equals("none")) {
      restoreWithoutTheSection();
    } else {
      plane.state().layouts.read(stored(commit));
    }
    round();
    plane.restart(Duration.ofSeconds(1));

    assertThat(layout()).isEqualTo(4);
    assertThat(round().note().contains("continues with the layout of this release"))
        .isEqualTo(changes);
    assertThat(round().note()).isEmpty();
  }

  private static DataInputStream stored(String commit) throws IOException {
    Path file = Path.of("src/test/resources/releases", commit, "low-rank-layout.txt");
    return new DataInputStream(
        new ByteArrayInputStream(HexFormat.of().parseHex(Files.readString(file).strip())));
  }

  private static FederationPolicy policy(EncodingSettings encoding, boolean masked) {
    PolicyBuilder builder =
        PolicyBuilder.policy().cohort(3).quorum(3).minAvailable(3).encoding(encoding);
    Protection masks =
        new Protection(Protection.Kind.MASKED, KEYS.get(0), new Openers(1, KEYS, KEYS), 28, 0, 0);
    return masked
        ? ReleasedCoordinatorStateTest.released(
            builder,
            new PrivacyPolicy(masks, "job.key", Duration.ofMinutes(1), false, null, null, 0),
            null)
        : builder.build();
  }

  /** The model is a classifier, and the last site has the given protocol. */
  private void start(int classes, FederationPolicy policy, int protocol) {
    TensorShape head = new TensorShape("head", List.of(classes, 384), Role.PARAMETER);
    ModelManifest manifest =
        Segmenter.manifest("test", Map.of(), 4, List.of(new BlockShape("all", List.of(head))));
    plane = new PartialFederation(manifest, policy, true).plane;
    SITES.forEach(site -> checkIn(site, site.equals("c") ? protocol : NEW));
  }

  private void restoreWithoutTheSection() throws IOException {
    ControlPlane.Snapshot snapshot = plane.snapshot();
    DataInputStream in = new DataInputStream(new ByteArrayInputStream(snapshot.state().toArray()));
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    DataOutputStream out = new DataOutputStream(bytes);
    out.write(in.readNBytes(Integer.BYTES + Long.BYTES));
    Map<String, byte[]> sections = StateSections.split(in);
    assertThat(sections.remove("low-rank-layout")).isNotNull();
    out.writeInt(sections.size());
    for (Map.Entry<String, byte[]> section : sections.entrySet()) {
      out.writeUTF(section.getKey());
      Fields.writeArray(section.getValue(), out);
    }
    plane.restore(new ControlPlane.Snapshot(Bytes.of(bytes.toByteArray()), snapshot.clients()));
  }

  private void checkIn(String site, int protocol) {
    plane.receive(
        new RecordHeader.CheckIn(
            new RecordId(Topic.CLIENTS, 0, offset++, 0),
            new ClientCheckIn(
                site,
                UpdateBuilder.session(site),
                ClientCheckIn.Status.READY,
                10,
                0,
                "",
                null,
                protocol)));
  }

  private int layout() {
    return LowRankSum.of(plane.plan()).orElseThrow().layout();
  }

  private RoundReport round() {
    plane.plan().cohort().forEach(this::send);
    return plane.lastReport();
  }

  /**
   * @param known the newest layout that the unmasking server knows
   */
  private RoundReport maskedRound(double known) {
    SITES.forEach(this::send);
    long session = Tickets.session(plane.announcement().opening());
    plane.receive(
        new RecordHeader.Answer(
            1, header("opener", session, Map.of(LowRankSum.SUPPORT_METRIC, known))));
    return plane.lastReport();
  }

  private void send(String site) {
    plane.receive(header(site, UpdateBuilder.session(site), Map.of()));
  }

  private RecordHeader.Update header(String sender, long session, Map<String, Double> metrics) {
    return new RecordHeader.Update(
        UpdateBuilder.id(offset++),
        100,
        sender,
        session,
        plane.plan().planId(),
        plane.plan().round(),
        0,
        1,
        10,
        metrics,
        new int[] {0},
        null,
        new TransformCode.Plain(),
        0,
        0,
        new float[0],
        0,
        0,
        Bytes.EMPTY,
        new Ticket(sender, Bytes.of(sender.getBytes(StandardCharsets.UTF_8)), Bytes.EMPTY),
        null,
        null,
        null);
  }
}
