// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.client.protection.Opener;
import anabranch.client.protection.PrivacyFloor;
import anabranch.client.protection.Refused;
import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.CompactedTopic;
import anabranch.client.topic.RoundReportReader;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.local.LocalKeys;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.Ciphers;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.OpenerKey;
import anabranch.protocol.privacy.Tickets;
import anabranch.protocol.signature.ClientKey;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.apache.commons.math3.stat.correlation.PearsonsCorrelation;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A real job and real clients; the test has the openers answer, stay away, or be lied to. */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("slow")
class MaskedRoundsITCase {

  private static final ModelDefinition MODEL = Architecture.MLP.define(Map.of());
  private static final int CLIENTS = 4;
  private static final Duration POLL = Duration.ofMillis(100);

  @TempDir Path folder;

  private final List<Participant> clients = new ArrayList<>();
  private final Map<String, String> members = new HashMap<>();
  private final BlockingQueue<String> refusals = new LinkedBlockingQueue<>();
  private LocalKeys keys;
  private LocalFederation federation;
  private ModelManifest manifest;

  @BeforeEach
  void makeKeys() throws IOException {
    keys = LocalKeys.generate(Protection.Kind.MASKED, Ciphers.LWE, folder);
  }

  @AfterEach
  void end() {
    clients.forEach(Participant::leave);
    clients.forEach(Participant::close);
    federation.close();
  }

  private void begin(String name, List<String> protection, String... more) throws Exception {
    Stream<String> own =
        Stream.of(
            "federation=" + name,
            "checkpoint.interval=300ms",
            "round.limit=1",
            "round.deadline=10min",
            "round.quorum=3",
            "cohort.size=" + CLIENTS,
            "cohort.min-available=" + CLIENTS);
    federation =
        LocalFederation.of(
                Stream.of(own, protection.stream(), Stream.of(more))
                    .flatMap(each -> each)
                    .toArray(String[]::new))
            .model(MODEL::manifest, MODEL.initialWeights(1))
            .shared()
            .start();
    manifest = MODEL.manifest(federation.config().modelRing());
    PrivacyFloor floor =
        new PrivacyFloor(
            Protection.Kind.MASKED,
            null,
            keys.openerKeys().get(0).openers().fingerprint(),
            null,
            null,
            0,
            0);
    for (int i = 0; i < CLIENTS; i++) {
      ClientKey key = ClientKey.generate();
      members.put("client-" + i, key.publicKey().toHex());
      clients.add(
          new Participant(
              ParticipantSettings.of(
                      federation.config().topics(), federation.connection(), "client-" + i)
                  .withKey(key)
                  .withFloor(floor),
              new NoisyTrainer(10, new SplittableRandom(i)),
              new ParticipantListener() {
                @Override
                public void satOut(Plan plan, RuntimeException cause) {
                  refusals.add(cause.getMessage());
                }
              }));
    }
    clients.forEach(Participant::start);
  }

  @Test
  void roundOutlastsARestartWhileItIsUnmaskedAndNoLieGetsMoreThanItsSum() throws Exception {
    // With one word for each value, the test can correlate what the job sees with the update.
    begin(
        "masked-restart",
        keys.settings(),
        "protection.opening-deadline=10min",
        "protection.bits=28");
    Announcement asking = await(news -> !news.opening().isEmpty());
    answer(1, asking);
    liesAreRefused(asking);
    jobAndOneOpenerSeeNothingOfAnUpdate(asking);

    federation.submit(JobStart.PLAIN.at(2).from(federation.stopWithSavepoint()));
    answer(1, asking);
    answer(3, asking);

    RoundReport report = reports().get(0);
    assertThat(report.outcome()).isEqualTo(RoundOutcome.COMPLETED);
    assertThat(report.deltaNorm()).as("of the mean of four").isBetween(0.39, 0.40);
    assertThat(report.total().balances()).isTrue();
  }

  /** Each opener here is a new process with the notes of the old one. */
  private void liesAreRefused(Announcement asking) {
    List<Ticket> real = asking.opening();
    Ticket forged =
        Tickets.of(
            "client-3",
            ExchangeKey.generate().publicKey(),
            Masks.context(asking),
            ClientKey.generate());
    List<BlockVersion> other =
        asking.blocks().stream().map(block -> block.withDigest(asking.manifest())).toList();

    refuses(1, asking, asking.blocks(), real.subList(0, 3), "another sum was already unmasked");
    refuses(2, asking, asking.blocks(), real.subList(0, 2), "at least 3 are required");
    refuses(2, asking, asking.blocks(), List.of(real.get(0), real.get(0), real.get(0)), "twice");
    refuses(
        2,
        asking,
        asking.blocks(),
        List.of(real.get(0), real.get(1), forged),
        "no member's key has signed for 'client-3'");
    refuses(2, asking, other, real, "no member's key has signed for 'client-0'");
  }

  private void refuses(
      int opener,
      Announcement asking,
      List<BlockVersion> blocks,
      List<Ticket> tickets,
      String reason) {
    Announcement lie =
        new Announcement(
            asking.federation(),
            0,
            0,
            0,
            asking.manifest(),
            blocks,
            asking.state(),
            "",
            asking.plan(),
            null,
            tickets,
            List.of(),
            null,
            List.of(),
            null);
    assertThatThrownBy(() -> opener(opener).answer(lie, manifest))
        .isInstanceOf(Refused.class)
        .hasMessageContaining(reason);
  }

  private void jobAndOneOpenerSeeNothingOfAnUpdate(Announcement asking) throws Exception {
    byte[] record =
        updates().stream()
            .filter(each -> new String(each.key(), StandardCharsets.UTF_8).equals("client-0"))
            .findFirst()
            .orElseThrow()
            .value();
    SegmentUpdate sent =
        federation
            .config()
            .policy()
            .updates()
            .open(manifest)
            .read(record)
            .update()
            .segments()
            .get(0);
    double[] truth = new SplittableRandom(0).doubles(sent.count()).toArray();
    Masks masks = new Masks(asking.plan().protection().bits());
    Map<Integer, byte[]> known = new HashMap<>();
    List<Double> correlations = new ArrayList<>();
    for (OpenerKey traitor : keys.openerKeys()) {
      long[] seen = new long[sent.count()];
      masks.add(seen, sent, -1);
      masks.mask(seen, List.copyOf(known.values()), asking.plan().planId(), 0);
      masks.centre(seen);
      correlations.add(
          Math.abs(
              new PearsonsCorrelation()
                  .correlation(truth, LongStream.of(seen).asDoubleStream().toArray())));
      known.putAll(traitor.seeds(asking.opening().get(0).maskKey(), Masks.context(asking)));
    }
    assertThat(correlations.subList(0, 2)).allMatch(each -> each < 5 / Math.sqrt(truth.length));
    assertThat(correlations.get(2)).as("with two openers it sees all").isGreaterThan(0.999);
  }

  @Test
  @Tag("full")
  void roundForWhichOpenersHaveAnsweredOtherwiseIsNotOpenedAndTheNextCompletes() throws Exception {
    begin("masked-replay", keys.settings(), "protection.opening-deadline=10s");
    Announcement first = await(news -> !news.opening().isEmpty());
    Announcement forgotten =
        new Announcement(
            first.federation(),
            0,
            0,
            0,
            first.manifest(),
            first.blocks(),
            first.state(),
            "",
            first.plan(),
            null,
            first.opening().subList(1, CLIENTS),
            List.of(),
            null,
            List.of(),
            null);
    answer(1, forgotten);
    answer(2, forgotten);
    answer(3, first);

    Announcement second = await(news -> !news.opening().isEmpty() && news.plan().round() > 1);
    answer(1, second);
    answer(2, second);

    List<RoundReport> reports = reports();
    assertThat(reports)
        .extracting(RoundReport::outcome)
        .containsExactly(RoundOutcome.NOT_OPENED, RoundOutcome.COMPLETED);
    assertThat(reports.get(0).note()).contains("and 1 answered", "numbers [3]");
    assertThat(reports.get(1).deltaNorm()).isBetween(0.39, 0.40);
    assertThat(reports.get(1).total().balances()).isTrue();
  }

  @ParameterizedTest
  @CsvSource({"PLAIN, requires at least masked", "MASKED, unmasking servers differ"})
  void clientsSendNothingToAFederationThatProtectsLess(Protection.Kind kind, String reason)
      throws Exception {
    begin(
        "floor-" + kind.keyword(),
        LocalKeys.generate(kind, Ciphers.LWE, Files.createDirectory(folder.resolve("other")))
            .settings());

    for (int i = 0; i < CLIENTS; i++) {
      assertThat(refusals.poll(2, TimeUnit.MINUTES)).contains(reason);
    }
    for (ConsumerRecord<byte[], byte[]> record : updates()) {
      assertThat(Records.decodeIfClientSkip(record.value()))
          .as("a skip report, without values")
          .isPresent();
    }
  }

  private Opener opener(int number) {
    return new Opener(
        keys.openerKeys().get(number - 1), 3, () -> members, folder.resolve("answered-" + number));
  }

  private void answer(int opener, Announcement asking) {
    try (KafkaProducer<byte[], byte[]> producer = federation.connection().openProducer()) {
      opener(opener)
          .answer(asking, manifest)
          .forEach(part ->
              producer.send(
                  new ProducerRecord<>(
                      federation.config().topics().updates(),
                      OpenerKey.RECORD_KEY.getBytes(StandardCharsets.UTF_8),
                      part)));
    }
  }

  private Announcement await(Predicate<Announcement> wanted) throws InterruptedException {
    try (AnnouncementReader plans =
        new AnnouncementReader(federation.connection(), federation.config().topics())) {
      Optional<Announcement> found = Optional.empty();
      while (found.isEmpty()) {
        federation.requireHealth();
        assertThat(refusals).isEmpty();
        found = plans.poll(POLL).stream().filter(wanted).findFirst();
      }
      return found.get();
    }
  }

  /** All, once a round is completed. */
  private List<RoundReport> reports() throws InterruptedException {
    try (RoundReportReader reader =
        new RoundReportReader(federation.connection(), federation.config().topics())) {
      List<RoundReport> all = new ArrayList<>();
      while (all.stream().noneMatch(report -> report.outcome() == RoundOutcome.COMPLETED)) {
        federation.requireHealth();
        all.addAll(reader.poll(POLL));
      }
      return all;
    }
  }

  private List<ConsumerRecord<byte[], byte[]>> updates() {
    try (KafkaConsumer<byte[], byte[]> consumer = federation.connection().openConsumer()) {
      List<TopicPartition> partitions =
          CompactedTopic.begin(consumer, federation.config().topics().updates());
      long count = consumer.endOffsets(partitions).values().stream().mapToLong(end -> end).sum();
      List<ConsumerRecord<byte[], byte[]>> all = new ArrayList<>();
      while (all.size() < count) {
        consumer.poll(POLL).forEach(all::add);
      }
      return all;
    }
  }
}
