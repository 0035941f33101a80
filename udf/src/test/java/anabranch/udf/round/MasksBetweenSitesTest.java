// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.MaskKey;
import anabranch.protocol.message.MaskedMetrics;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PooledCount;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.ProtocolVersion;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.SiteNotice;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.Tickets;
import anabranch.udf.message.Order;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.PolicyBuilder;
import anabranch.udf.testkit.UpdateBuilder;
import java.io.ByteArrayInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** The coordinator's side of masks between sites. A key here is 32 times one byte. */
class MasksBetweenSitesTest {
  private static final ModelManifest MODEL = ReleasedCoordinatorStateTest.WITHOUT_BUFFERS;
  private static final int[] ALL = IntStream.range(0, MODEL.segments().size()).toArray();
  private static final List<String> SITES = List.of("a", "b", "c");

  private ControlPlane plane;
  private long offset = 1000;
  private String agent = "";

  private static PolicyBuilder three() {
    return PolicyBuilder.policy().cohort(3).quorum(3).minAvailable(3);
  }

  private static PrivacyPolicy masked() {
    Protection masked = new Protection(Protection.Kind.MASKED, "ab".repeat(32), null, 28, 0, 0);
    return new PrivacyPolicy(masked, "job.key", Duration.ofMinutes(1), false);
  }

  private void start(PolicyBuilder policy, Noise noise) {
    plane =
        ControlPlane.loaded(MODEL, ReleasedCoordinatorStateTest.released(policy, masked(), noise));
  }

  private Plan open(PolicyBuilder policy, Noise noise) {
    start(policy, noise);
    SITES.forEach(site -> checkIn(site, 1, 0));
    plane.visible();
    return plane.plan();
  }

  @Test
  void roundClosesWithItsLastUpdate() {
    open(three(), null);
    assertThat(keys()).containsExactly("a1", "b1", "c1");
    int announced = plane.output.drafts.size();

    SITES.forEach(this::answer);

    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.COMPLETED);
    assertThat(plane.lastReport().settings().scheme()).isEqualTo("between-sites");
    assertThat(plane.output.drafts).hasSize(announced + 1);
  }

  @Test
  void siteThatHasLostItsKeyReopensTheRound() {
    Plan first = open(three(), null);
    answer("a");
    checkIn("c", 2, first.planId());
    plane.restart(Duration.ofSeconds(5));
    checkIn("c", 2, first.planId());

    Plan second = plane.plan();
    assertThat(second).isEqualTo(UploadTerms.repeat(first, second.planId())).isNotEqualTo(first);
    assertThat(keys()).containsExactly("a1", "b1", "c2");
    answer("b");
    answer("c");
    assertThat(plane.reports()).as("the first update of a has other masks").isEmpty();
    answer("a");
    assertThat(plane.lastReport().round()).isEqualTo(first.round());
    assertThat(plane.lastReport().note()).contains("a site has restarted");
  }

  @Test
  void evaluationHasMaskKeysAndIsReopenedForANewOne() {
    open(three().evaluation(1, 3), null);
    SITES.forEach(this::answer);
    plane.visible();
    Plan first = plane.plan();
    assertThat(first.evaluates()).isTrue();
    assertThat(keys()).containsExactly("a1", "b1", "c1");

    checkIn("c", 2, first.planId());

    assertThat(plane.plan())
        .isEqualTo(UploadTerms.repeat(first, plane.plan().planId()))
        .isNotEqualTo(first);
    assertThat(keys()).containsExactly("a1", "b1", "c2");
    SITES.forEach(site -> send(site, digest(), Map.of(), 1));
    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.EVALUATED);
  }

  @Test
  void maskedMetricsOutlastARestartAndOnlyThoseOfThreeSitesReachTheReport() throws IOException {
    List<MaskedMetrics> sent = MaskedMetricVectors.read().get("three sites").sites();
    open(three(), null);
    send("a", digest(), Map.of(), sent.get(0), 1, ALL);
    send("b", digest(), Map.of(), sent.get(1), 1, ALL);
    plane.restart(Duration.ofSeconds(5));
    send("c", digest(), Map.of(), sent.get(2), 1, ALL);

    RoundReport report = plane.lastReport();
    assertThat(report.metrics()).isEqualTo(Map.of("loss", (2 * 0.5 + 30 * 0.25 + 968 * 4) / 1000));
    assertThat(report.contributions()).allMatch(site -> site.metrics().isEmpty());
    assertThat(report.note()).contains("masked values of one, two,");
  }

  @Test
  void hiddenCountsArePooledBeforeTheFirstRoundAndWeighItsSteps() throws IOException {
    Plan count = openWithHiddenCounts();
    assertThat(PooledCount.isAsked(count)).isTrue();
    sendAll("twelve rows", Map.of());
    plane.restart(Duration.ofSeconds(5));

    Plan first = plane.plan();
    assertThat(List.of(first.round(), first.seed())).containsExactly(1L, count.seed());
    assertThat(first.protection().totalWeight()).isEqualTo(12);
    assertThat(plane.reports()).isEmpty();
    sendAll("nine rows", Map.of(), ALL);

    RoundReport report = plane.lastReport();
    assertThat(report.metrics()).isEqualTo(Map.of("samples", 9.0, "loss", 2.0));
    assertThat(report.contributions()).hasSize(3).allMatch(site -> site.weight() == 0);
    assertThat(plane.output.orders)
        .filteredOn(Order.Step.class::isInstance)
        .isNotEmpty()
        .allMatch(step -> ((Order.Step) step).weight() == 9);
    assertThat(PooledCount.total(plane.plan())).isEqualTo(12);
  }

  @Test
  void sitesThatHaveGrownAreCountedAgain() throws IOException {
    openWithHiddenCounts();
    sendAll("nine rows", Map.of());
    sendAll("twelve rows", Map.of(), ALL);

    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.ABANDONED);
    assertThat(plane.lastReport().modelVersion()).isZero();
    plane.pass(Duration.ofSeconds(30));
    assertThat(PooledCount.isAsked(plane.plan())).isTrue();
  }

  @Test
  void countWithAWrongMaskFailsItsRound() throws IOException {
    openWithHiddenCounts();
    Map<String, MaskedMetricVectors> cases = MaskedMetricVectors.read();
    for (int site = 0; site < SITES.size(); site++) {
      MaskedMetrics sent = cases.get("nine rows").sites().get(site / 2);
      send(SITES.get(site), digest(), Map.of(), sent, 1);
    }
    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.NOT_OPENED);
  }

  @Test
  void maskedMetricNeedsFiveRowsOrAsManyAsASiteAsksFor() throws IOException {
    openWithHiddenCounts();
    sendAll("twelve rows", Map.of());
    sendAll("twelve rows", Map.of(), ALL);
    assertThat(plane.lastReport().metrics()).containsOnlyKeys("samples", "loss", "ofFive");
    assertThat(plane.lastReport().note()).contains("values of ofFour,", "fewer than 5 rows");

    sendAll("twelve rows", Map.of(PooledCount.MIN_ROWS, 6.0), ALL);
    assertThat(plane.lastReport().metrics()).containsOnlyKeys("samples", "loss");
  }

  @Test
  void firstRoundOnASlowLinkNamesThePresetForMasks() throws IOException {
    openWithHiddenCounts();
    sendAll("nine rows", Map.of());
    plane.pass(Duration.ofSeconds(40));
    sendAll("nine rows", Map.of(Lossless.DOWNLOAD_RATE, Float.BYTES * MODEL.size() / 16.0), ALL);

    assertThat(plane.lastReport().note())
        .contains("encoding.preset: shared-grid would save about 30 of its 40 s");
  }

  private Plan openWithHiddenCounts() {
    Protection wide = new Protection(Protection.Kind.MASKED, "ab".repeat(32), null, 0, 0, 0);
    PrivacyPolicy privacy = new PrivacyPolicy(wide, "job.key", Duration.ofMinutes(1), false);
    plane =
        ControlPlane.loaded(MODEL, ReleasedCoordinatorStateTest.released(three(), privacy, null));
    agent = " features=hidden-count";
    SITES.forEach(site -> checkIn(site, 1, 0));
    plane.visible();
    return plane.plan();
  }

  /** The first site also sends the open metrics. */
  private void sendAll(String vectors, Map<String, Double> open, int... segments)
      throws IOException {
    List<MaskedMetrics> sent = MaskedMetricVectors.read().get(vectors).sites();
    for (int site = 0; site < SITES.size(); site++) {
      send(SITES.get(site), digest(), site == 0 ? open : Map.of(), sent.get(site), 1, segments);
    }
  }

  @Test
  void reopenedRoundOutlastsASecondMoveOfTheKeyFile() {
    plane = ControlPlane.loaded(MODEL, withKeyFileIn("first"));
    SITES.forEach(site -> checkIn(site, 1, 0));
    plane.visible();
    Plan first = plane.plan();
    plane = plane.twin(withKeyFileIn("second"));
    plane.coordinator().resumeAfterRestore(plane.now());
    checkIn("c", 2, first.planId());
    assertThat(plane.plan().previousPlanId()).isEqualTo(first.planId());

    plane = plane.twin(withKeyFileIn("third"));
    plane.coordinator().resumeAfterRestore(plane.now());

    assertThat(plane.reports()).isEmpty();
  }

  private static FederationPolicy withKeyFileIn(String folder) {
    return ReleasedCoordinatorStateTest.protect(
        three().build("protection.key-file: /%s/job.key".formatted(folder)), masked(), null);
  }

  @Test
  void newKeyWaitsForTheNextRoundIfTheSiteCanDoWithoutIt() {
    Plan first = open(three(), null);
    answer("a");
    checkIn("a", 2, first.planId());
    checkIn("b", 2, 0);
    checkIn("stranger", 2, first.planId());
    plane.leave("stranger");
    assertThat(plane.plan()).isEqualTo(first);

    answer("b");
    answer("c");

    assertThat(keys()).containsExactly("a2", "b2", "c1");
  }

  @Test
  void replacedProcessLeavesWithoutTakingItsSuccessorsKey() {
    open(three(), null);
    long replaced = UpdateBuilder.session("c") + 1;
    MaskKey old = new MaskKey(Bytes.of(new byte[MaskKey.KEY_BYTES]), Bytes.EMPTY, 0);
    plane.receive(
        new RecordHeader.CheckIn(
            UpdateBuilder.id(offset++),
            new ClientCheckIn(
                "c",
                replaced,
                ClientCheckIn.Status.LEAVING,
                1,
                0,
                "",
                old,
                ProtocolVersion.CURRENT)));

    SITES.forEach(this::answer);

    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.COMPLETED);
    assertThat(keys()).containsExactly("a1", "b1", "c1");
  }

  @Test
  void roundIsReopenedOnceWhenAllSitesAreBack() {
    Plan first = open(three(), null);
    SITES.forEach(plane::leave);
    checkIn("a", 2, first.planId());
    checkIn("b", 2, first.planId());
    assertThat(plane.plan()).isEqualTo(first);

    checkIn("c", 2, 0);

    assertThat(plane.plan().previousPlanId()).isEqualTo(first.planId());
    assertThat(keys()).containsExactly("a2", "b2", "c2");
  }

  @Test
  void reopeningDoesNotMoveAFixedDeadline() {
    Plan first = open(three(), null);
    plane.pass(PolicyBuilder.DEADLINE.minusSeconds(5));
    checkIn("c", 2, first.planId());
    plane.visible();
    plane.pass(Duration.ofSeconds(5));

    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.QUORUM_MISSED);
  }

  @Test
  void updateWithOtherKeysIsRejected() {
    open(three(), null);
    send("a", Bytes.of(new byte[32]), Map.of(), 1, ALL);

    assertThat(plane.output.rejected)
        .singleElement()
        .satisfies(each -> assertThat(each.reason()).isEqualTo("WRONG_TICKET"));
  }

  @Test
  void secondUpdateWithNoiseIsANewRoundIfAPartOfTheFirstHasArrived() {
    Noise noise = new Noise(Noise.By.CLIENTS, 1, 1, 1, 0, 1e-5);
    Plan first = open(three(), noise);
    checkIn("b", 2, first.planId());
    assertThat(plane.plan().round()).isEqualTo(first.round());

    send("c", digest(), Map.of(), 2, 0);
    checkIn("c", 2, plane.plan().planId());

    assertThat(plane.lastReport().outcome()).isEqualTo(RoundOutcome.ABANDONED);
    assertThat(plane.plan().round()).isEqualTo(first.round() + 1);
  }

  @Test
  void secondUpdateWithNoiseIsANewRoundIfTheSiteHasLostItsFolder() {
    Plan first = open(three(), new Noise(Noise.By.CLIENTS, 1, 1, 1, 0, 1e-5));
    checkIn("c", 77, 2, 0);
    checkIn("c", 77, 2, first.planId());

    assertThat(plane.reports())
        .extracting(RoundReport::outcome)
        .containsExactly(RoundOutcome.ABANDONED);
  }

  @Test
  void restartsExtendTheDeadlineOnlyUpToItsMaximum() {
    open(three().maxDeadline(Duration.ofSeconds(170)), null);
    for (int key = 2; key < 5; key++) {
      plane.pass(Duration.ofSeconds(50));
      checkIn("c", key, plane.plan().planId());
      plane.visible();
    }
    assertThat(plane.reports()).isEmpty();
    plane.pass(Duration.ofSeconds(20));

    assertThat(plane.reports())
        .extracting(RoundReport::outcome)
        .containsExactly(RoundOutcome.QUORUM_MISSED);
  }

  @Test
  void cohortHasNoSpareSitesAfterFailedRounds() {
    start(three(), null);
    List.of("a", "b", "c", "d", "e", "f").forEach(site -> checkIn(site, 1, 0));
    for (int round = 0; round < 6; round++) {
      assertThat(plane.plan().cohort()).hasSize(3);
      plane.visible();
      answer(plane.plan().cohort().get(0));
      plane.passDeadline();
      while (plane.announcement().plan() == null) {
        checkIn("a", 1, 0);
        plane.pass(Duration.ofSeconds(30));
      }
    }
  }

  @Test
  void clientWithoutAKeyIsNamedAndNeverSelected() {
    start(three(), null);
    checkIn("a", 1, 0);
    checkIn("b", 1, 0);
    plane.checkIn("older");
    plane.pass(Duration.ofSeconds(5));
    assertThat(plane.announcement().stateReason()).contains("older cannot mask between sites");
    assertThat(plane.announcement().maskKeys()).isEmpty();

    checkIn("c", 1, 0);

    assertThat(plane.plan().cohort()).isEqualTo(SITES);
    SITES.forEach(this::answer);
    assertThat(plane.lastReport().note()).contains("older cannot mask between sites");
  }

  @Test
  void clientWithoutAKeyDoesNotKeepASpentBudgetFromEndingTheRun() {
    open(three(), new Noise(Noise.By.CLIENTS, 1, 1, 1, 8, 1e-5));
    plane.checkIn("older");
    for (int round = 0; round < 20 && plane.announcement().plan() != null; round++) {
      plane.visible();
      SITES.forEach(this::answer);
    }

    assertThat(plane.announcement().state()).isEqualTo(Announcement.State.FINISHED);
    assertThat(plane.announcement().stateReason()).contains("noise.epsilon");
  }

  @Test
  void shortenedUpdateIsReported() {
    open(three(), null);
    send("a", digest(), Map.of(SiteNotice.SHORTENED_METRIC, 1.0), 1, ALL);
    answer("b");
    answer("c");

    assertThat(plane.lastReport().note()).startsWith("a: update shortened").doesNotContain("b: ");
  }

  @Test
  void storedMetricsStayReadable() throws IOException {
    List<MaskedMetrics> sent = MaskedMetricVectors.read().get("three sites").sites();
    open(three(), null);
    answer("a");
    answer("b");
    byte[] stored =
        HexFormat.of()
            .parseHex(
                Files.readString(
                        Path.of("src/test/resources/releases/masked-metrics-1/section.txt"))
                    .strip());
    plane.state().features.metrics().read(new DataInputStream(new ByteArrayInputStream(stored)));

    send("c", digest(), Map.of(), sent.get(2), 1, ALL);

    assertThat(plane.lastReport().metrics()).containsOnlyKeys("loss");
  }

  @Test
  void storedKeysStayReadable() throws IOException {
    Plan first = open(three(), null);
    byte[] stored =
        HexFormat.of()
            .parseHex(
                Files.readString(Path.of("src/test/resources/releases/7cd79e8c/mask-keys.txt"))
                    .strip());
    plane
        .state()
        .features
        .betweenSites()
        .read(new DataInputStream(new ByteArrayInputStream(stored)));

    checkIn("c", 3, first.planId());

    assertThat(keys()).containsExactly("a1", "b2", "c3");
  }

  private void checkIn(String site, int key, long blockedPlan) {
    checkIn(site, UpdateBuilder.session(site), key, blockedPlan);
  }

  private void checkIn(String site, long session, int key, long blockedPlan) {
    byte[] bytes = new byte[MaskKey.KEY_BYTES];
    Arrays.fill(bytes, (byte) key);
    plane.receive(
        new RecordHeader.CheckIn(
            UpdateBuilder.id(offset++),
            new ClientCheckIn(
                site,
                session,
                ClientCheckIn.Status.READY,
                1,
                0,
                agent,
                new MaskKey(Bytes.of(bytes), Bytes.EMPTY, blockedPlan),
                ProtocolVersion.CURRENT)));
  }

  private List<String> keys() {
    return plane.announcement().maskKeys().stream()
        .map(each -> each.clientId() + each.maskKey().toArray()[0])
        .toList();
  }

  private Bytes digest() {
    return Bytes.of(Tickets.digest(plane.announcement().maskKeys()).toBytes());
  }

  private void answer(String site) {
    send(site, digest(), Map.of(), 1, ALL);
  }

  /** Sends the first part of an update. */
  private void send(
      String site, Bytes keys, Map<String, Double> metrics, int parts, int... segments) {
    send(site, keys, metrics, null, parts, segments);
  }

  private void send(
      String site,
      Bytes keys,
      Map<String, Double> metrics,
      MaskedMetrics masked,
      int parts,
      int... segments) {
    int bytes =
        Float.BYTES * IntStream.of(segments).map(at -> MODEL.segments().get(at).length()).sum();
    plane.receive(
        new RecordHeader.Update(
            UpdateBuilder.id(offset++),
            100,
            site,
            UpdateBuilder.session(site),
            plane.plan().planId(),
            plane.plan().round(),
            0,
            parts,
            1,
            metrics,
            segments,
            null,
            new TransformCode.Plain(),
            bytes,
            bytes,
            new float[0],
            0,
            0,
            Bytes.EMPTY,
            new Ticket(site, keys, Bytes.EMPTY),
            null,
            null,
            masked));
  }
}
