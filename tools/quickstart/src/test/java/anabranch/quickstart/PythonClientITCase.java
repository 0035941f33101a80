// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.RoundReportReader;
import anabranch.kafka.broker.LocalBroker;
import anabranch.local.LocalFederation;
import anabranch.local.LocalKeys;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.RoundOutcome;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Stage;
import anabranch.protocol.privacy.Ciphers;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.quickstart.PythonEnvironment.Ended;
import anabranch.training.memory.SpanCosts;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The package in {@code python}, which shares no code with the project, beside a real job. */
class PythonClientITCase {

  private static final int ROUNDS = 2;
  private static final int JAVA_CLIENTS = 2;
  private static final int JAVA_SAMPLES = 150;
  private static final int PYTHON_SAMPLES = 230;
  private static final int PATIENCE_SECONDS = 300;

  /** So many that no plan names them. */
  private static final int OTHERS = 600;

  @TempDir Path directory;

  private PythonEnvironment python;

  /** What the client in Python gives to training. */
  private String memory = "1gb";

  private LocalKeys keys = LocalKeys.NONE;

  /** Of the client in Python. */
  private Map<String, String> floor = Map.of();

  /** Before each, since of a class that is skipped as a whole no report tells why. */
  @BeforeEach
  void requirePython() throws Exception {
    python = PythonEnvironment.orSkip();
  }

  @Test
  void updateInSeveralPartsIsFoldedAndTheModelIsTheAuditors() throws Exception {
    // 238,510 parameters as float32 are more than a record holds.
    List<RoundReport> reports = play("dense", Map.of("hidden", "300"), "encoding.preset=dense-f32");

    assertThat(reports).allSatisfy(PythonClientITCase::namesAnna);
    assertThat(audit("dense"))
        .satisfies(ended -> assertThat(ended.output()).contains("2 of 2 checked rounds"))
        .extracting(Ended::exitCode)
        .isEqualTo(0);
  }

  @Test
  @Tag("full")
  void sparseQuantisedUpdateIsFoldedAndTheModelIsTheAuditors() throws Exception {
    List<RoundReport> reports =
        play(
            "sparse",
            Map.of(),
            "encoding.index=smallest",
            "encoding.fraction=0.05",
            "encoding.value=affine",
            "encoding.bits=8",
            "aggregation.optimizer=sgd(0.7)");

    assertThat(reports).allSatisfy(PythonClientITCase::namesAnna);
    assertThat(audit("sparse", "--server-learning-rate", "0.7"))
        .satisfies(ended -> assertThat(ended.output()).contains("2 of 2 checked rounds"))
        .extracting(Ended::exitCode)
        .isEqualTo(0);
    assertThat(audit("sparse", "--server-learning-rate", "0.7000001"))
        .satisfies(ended -> assertThat(ended.output()).contains("NOT AS ANNOUNCED: block 0"))
        .extracting(Ended::exitCode)
        .isEqualTo(1);
  }

  /**
   * The job adds coefficients and turns their mean back, which the auditor does to the last bit.
   */
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          rotated   | probabilistic(2, rotated)
          projected | low-rank-projected(2)
          """)
  @Tag("full")
  void updateOfCoefficientsIsFoldedAndTheModelIsTheAuditors(String federation, String preset)
      throws Exception {
    List<RoundReport> reports = play(federation, Map.of(), "encoding.preset=" + preset);

    assertThat(reports).allSatisfy(PythonClientITCase::namesAnna);
    assertThat(audit(federation))
        .satisfies(ended -> assertThat(ended.output()).contains("2 of 2 checked rounds"))
        .extracting(Ended::exitCode)
        .isEqualTo(0);
  }

  /** In the second round the job adds them to what it expects of all three. */
  @Test
  @Tag("full")
  void innovationsAreFoldedAndTheModelIsTheAuditors() throws Exception {
    List<RoundReport> reports =
        play("sampled", Map.of(), "cohort.sampling=ornstein-uhlenbeck(0.7)");

    assertThat(reports).allSatisfy(PythonClientITCase::namesAnna);
    assertThat(reports.get(1).mixing().recalled()).isPositive();
    assertThat(audit("sampled"))
        .satisfies(ended -> assertThat(ended.output()).contains("2 of 2 checked rounds"))
        .extracting(Ended::exitCode)
        .isEqualTo(0);
  }

  /** As of a cut model, whose stages train other blocks and hold the rest. */
  @Test
  @Tag("full")
  void clientTrainsTheStageOfTheRound() throws Exception {
    ModelDefinition model = Architecture.MLP.define(Map.of());
    List<Stage> stages =
        List.of(new Stage(List.of(0), List.of(1)), new Stage(List.of(1), List.of(0)));
    List<RoundReport> reports =
        play(
            "staged",
            ring -> {
              ModelManifest whole = model.manifest(ring);
              return new ModelManifest(
                  whole.architecture(),
                  whole.settings(),
                  ring,
                  whole.blocks(),
                  whole.segments(),
                  stages);
            },
            model,
            "schedule.blocks=round-robin");

    assertThat(reports)
        .allSatisfy(PythonClientITCase::namesAnna)
        .extracting(report -> report.plan().trainedBlocks())
        .containsExactly(List.of(0), List.of(1));
    assertThat(audit("staged"))
        .satisfies(ended -> assertThat(ended.output()).contains("2 of 2 checked rounds"))
        .extracting(Ended::exitCode)
        .isEqualTo(0);
  }

  @Test
  @Tag("full")
  void clientTrainsTheSpanThatFitsAndEachBlockIsTheMeanOfItsTrainers() throws Exception {
    ModelDefinition model = Architecture.MLP.define(Map.of());
    memory = "33000kb";

    List<RoundReport> reports = play("spans", ring -> SpanCosts.manifest(model, ring), model);

    assertThat(reports)
        .allSatisfy(
            report -> assertThat(report.contributions().get(0).trainedBlocks()).containsExactly(1));
    assertThat(audit("spans").output()).contains("2 of 2 checked rounds");
  }

  @Test
  @Tag("full")
  void dampedBlocksAreTheAuditorsToo() throws Exception {
    ModelDefinition model = Architecture.MLP.define(Map.of());
    memory = "33000kb";

    assertThat(
            play(
                "damped",
                ring -> SpanCosts.manifest(model, ring),
                model,
                "aggregation.damping=true"))
        .allMatch(report -> report.mixing().damped());
    assertThat(audit("damped").output()).contains("2 of 2 checked rounds");
  }

  /** Each of the three makes a version, of weights that are older than the model. */
  @Test
  @Tag("full")
  void weightsThatAreMixedInOneAfterTheOtherMakeTheAuditorsModel() throws Exception {
    play(
        "mixed",
        Map.of(),
        "round.trigger=fedasync(0.6, 3)",
        "round.quorum=3",
        "encoding.reference=weights");

    assertThat(audit("mixed"))
        .satisfies(ended -> assertThat(ended.output()).contains("2 of 2 checked rounds"))
        .extracting(Ended::exitCode)
        .isEqualTo(0);
  }

  @Test
  @Tag("full")
  void modelIsReadThroughItsChangesWhichLeadToWhatIsAnnounced() throws Exception {
    List<RoundReport> reports =
        play("downlink", Map.of(), "encoding.preset=stc(1/20)", "downlink.preset=stc(1/20)");

    assertThat(reports).allSatisfy(PythonClientITCase::namesAnna);
    assertThat(audit("downlink"))
        .satisfies(ended ->
            assertThat(ended.output())
                .contains("from their published deltas", "2 of 2 checked rounds"))
        .extracting(Ended::exitCode)
        .isEqualTo(0);
  }

  @Test
  @Tag("slow")
  void maskedSumIsTheAuditorsWhoCatchesAJobThatDropsAnUpdateOrChangesAWeight() throws Exception {
    keys = LocalKeys.generate(Protection.Kind.MASKED, Ciphers.LWE, directory);
    Path jobKey = directory.resolve("job.key");
    floor =
        Map.of(
            "protection",
            "masked",
            "job_key",
            ExchangeKey.read(jobKey).publicKey().toHex(),
            "openers",
            keys.openerKeys().get(0).openers().fingerprint());

    List<RoundReport> reports = play("masked", Map.of(), "privacy.preset=safer", "round.quorum=3");

    assertThat(reports).allSatisfy(PythonClientITCase::namesAnna);
    assertThat(audit("masked", "--key", jobKey.toString()).output())
        .contains("2 of 2 checked rounds");
    assertThat(
            python
                .run(
                    "tests/lying_reports.py",
                    LocalBroker.shared().bootstrapServers(),
                    "masked",
                    jobKey.toString())
                .output())
        .containsPattern("round 1: .* NOT AS ANNOUNCED: block 0")
        .containsPattern("round 2: .* NOT AS ANNOUNCED: the weight of anna");
  }

  /** The second round has elected or pruned positions, on which both clients have to agree. */
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          voted  | privacy.preset=masked-top-k
          signs  | privacy.preset=safer-top-binary
          pruned | training.method=admm(keep=0.1, penalty=0.3, rounds=1)
          """)
  @Tag("full")
  void sparseMaskedSumIsTheAuditors(String federation, String setting) throws Exception {
    keys = LocalKeys.generate(Protection.Kind.MASKED, Ciphers.LWE, directory);

    List<RoundReport> reports = play(federation, Map.of(), setting, "round.quorum=3");

    assertThat(reports)
        .allSatisfy(report -> assertThat(report.contributions()).hasSize(JAVA_CLIENTS + 1));
    assertThat(reports.get(1).traffic().payloadBytes())
        .isLessThan(reports.get(1).traffic().denseBytes() * 15 / 100);
    Ended audit = audit(federation, "--key", directory.resolve("job.key").toString());
    assertThat(audit.output()).contains("2 of 2 checked rounds");
    assertThat(audit.exitCode()).isEqualTo(0);
  }

  @Test
  @Tag("full")
  void encryptedModelIsTrainedWithTheKeyAndAuditedWithout() throws Exception {
    keys = LocalKeys.generate(Protection.Kind.ENCRYPTED, Ciphers.LWE, directory);
    floor = Map.of("protection", "encrypted", "model_key", keys.modelKeyFile().toString());

    List<RoundReport> reports = play("encrypted", Map.of(), "round.quorum=3");

    assertThat(reports).allSatisfy(PythonClientITCase::namesAnna);
    assertThat(reports.get(1).metrics().get("loss"))
        .isLessThan(reports.get(0).metrics().get("loss"));
    assertThat(audit("encrypted").output()).contains("2 of 2 checked rounds");
  }

  @ParameterizedTest
  @CsvSource({"aono, ENCRYPTED", "esmfl, SEALED"})
  @Tag("full")
  void presetOfAPublishedSystemCountsBothKindsOfClient(String preset, Protection.Kind kind)
      throws Exception {
    keys = LocalKeys.generate(kind, Ciphers.LWE, directory);
    if (kind == Protection.Kind.ENCRYPTED) {
      floor = Map.of("protection", "encrypted", "model_key", keys.modelKeyFile().toString());
    }

    List<RoundReport> reports =
        play(preset, Map.of("hidden", "8"), "privacy.preset=" + preset, "round.quorum=3");

    assertThat(reports)
        .hasSize(ROUNDS)
        .allSatisfy(report -> assertThat(report.contributions()).hasSize(JAVA_CLIENTS + 1));
  }

  /** The second round sends residuals, and clients download its model as deltas. */
  @Test
  @Tag("slow")
  void slicesOfAnEncryptedModelAreTheAuditors() throws Exception {
    keys = LocalKeys.generate(Protection.Kind.ENCRYPTED, Ciphers.LWE, directory);
    floor = Map.of("protection", "encrypted", "model_key", keys.modelKeyFile().toString());

    List<RoundReport> reports = play("slices", Map.of(), "protection.slices=8", "round.quorum=3");

    assertThat(reports)
        .allSatisfy(report -> assertThat(report.contributions()).hasSize(JAVA_CLIENTS + 1))
        .allSatisfy(report ->
            assertThat(report.traffic().payloadBytes())
                .isLessThan(report.traffic().denseBytes() / 5));
    Ended audit = audit("slices");
    assertThat(audit.output()).contains("2 of 2 checked rounds");
    assertThat(audit.exitCode()).isEqualTo(0);
  }

  /** All others leave as soon as the plan is there, so that nobody waits for them. */
  @Test
  @Tag("full")
  void clientFindsOutThatALargeCohortHasItAndReadsItsOwnReceipt() throws Exception {
    ModelDefinition model = Architecture.MLP.define(Map.of());
    Path output = directory.resolve("anna.log");
    try (LocalFederation federation =
            LocalFederation.of(
                    "federation=large",
                    "checkpoint.interval=300ms",
                    "round.limit=1",
                    "round.deadline=10min",
                    "round.quorum=1",
                    "cohort.size=" + (OTHERS + 1))
                .model(model::manifest, model.initialWeights(1))
                .shared()
                .start();
        AnnouncementReader plans =
            new AnnouncementReader(federation.connection(), federation.config().topics())) {
      othersSay(ClientCheckIn.Status.READY, federation);
      Process anna = client("large", "64", output, 1);
      try {
        List<Announcement> news = List.of();
        while (news.stream().allMatch(announcement -> announcement.plan() == null)) {
          news = plans.poll(Duration.ofMillis(200));
          assertThat(anna.isAlive()).as(() -> said(output)).isTrue();
        }
        othersSay(ClientCheckIn.Status.LEAVING, federation);
        assertThat(anna.waitFor(PATIENCE_SECONDS, TimeUnit.SECONDS)).isTrue();
      } finally {
        anna.destroyForcibly();
      }
      assertThat(said(output)).contains("round 1: update aggregated");
    }
  }

  private static void othersSay(ClientCheckIn.Status status, LocalFederation federation) {
    try (KafkaProducer<byte[], byte[]> producer = federation.connection().openProducer()) {
      for (int other = 0; other < OTHERS; other++) {
        String id = "other-" + other;
        producer.send(
            new ProducerRecord<>(
                federation.config().topics().clients(),
                id.getBytes(StandardCharsets.UTF_8),
                Records.encode(new ClientCheckIn(id, 1, status, 10, 0, "test"))));
      }
    }
  }

  private static String said(Path output) {
    try {
      return Files.readString(output);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static void namesAnna(RoundReport report) {
    assertThat(report.outcome()).isEqualTo(RoundOutcome.COMPLETED);
    assertThat(report.contributions())
        .hasSize(JAVA_CLIENTS + 1)
        .anySatisfy(contribution -> {
          assertThat(contribution.clientId()).isEqualTo("anna");
          assertThat(contribution.weight()).isEqualTo(PYTHON_SAMPLES);
          assertThat(contribution.metrics()).containsKeys("loss", "accuracy");
        });
  }

  private List<RoundReport> play(String name, Map<String, String> settings, String... more)
      throws Exception {
    ModelDefinition model = Architecture.MLP.define(settings);
    return play(name, model::manifest, model, more);
  }

  /** Plays all rounds with clients in Java and one in Python; returns the rounds' reports. */
  private List<RoundReport> play(
      String name, IntFunction<ModelManifest> manifest, ModelDefinition model, String... more)
      throws Exception {
    List<String> config =
        new ArrayList<>(
            List.of(
                "federation=" + name,
                "checkpoint.interval=300ms",
                "round.limit=" + ROUNDS,
                "round.deadline=10min",
                "cohort.size=" + (JAVA_CLIENTS + 1),
                "cohort.min-available=" + (JAVA_CLIENTS + 1)));
    config.addAll(List.of(more));
    config.addAll(keys.settings());
    Path output = directory.resolve("anna.log");
    try (LocalFederation federation =
        LocalFederation.of(config.toArray(String[]::new))
            .model(manifest, model.initialWeights(1))
            .keys(keys)
            .shared()
            .start()) {
      List<Participant> participants = participants(federation);
      participants.forEach(Participant::start);
      Process anna = client(name, model.settings().get("hidden"), output, ROUNDS);
      try {
        boolean ended = anna.waitFor(PATIENCE_SECONDS, TimeUnit.SECONDS);
        String said = Files.readString(output);
        assertThat(ended).as("the client has ended, it said: %s", said).isTrue();
        assertThat(anna.exitValue()).as(said).isEqualTo(0);
        assertThat(said)
            .contains(
                IntStream.rangeClosed(1, ROUNDS)
                    .mapToObj("round %d: update aggregated"::formatted)
                    .toList());
        federation.requireHealth();
      } finally {
        anna.destroyForcibly();
        participants.forEach(Participant::leave);
        participants.forEach(Participant::close);
      }
      try (RoundReportReader reports =
          new RoundReportReader(federation.connection(), federation.config().topics())) {
        return reports.newest(ROUNDS);
      }
    }
  }

  private List<Participant> participants(LocalFederation federation) {
    return IntStream.range(0, JAVA_CLIENTS)
        .mapToObj(i ->
            new Participant(
                ParticipantSettings.of(
                        federation.config().topics(), federation.connection(), "java-" + i)
                    .withFloor(keys.floor(federation.config())),
                new NoisyTrainer(JAVA_SAMPLES, new SplittableRandom(i)),
                ParticipantListener.NONE))
        .toList();
  }

  private Process client(String federation, String hidden, Path output, int rounds)
      throws IOException {
    return python.start(
        output,
        "tests/site.py",
        "--brokers",
        LocalBroker.shared().bootstrapServers(),
        "--federation",
        federation,
        "--id",
        "anna",
        "--state",
        directory.resolve("state").toString(),
        "--floor",
        new ObjectMapper().writeValueAsString(floor),
        "--memory",
        memory,
        "--hidden",
        hidden,
        "--samples",
        Integer.toString(PYTHON_SAMPLES),
        "--rounds",
        Integer.toString(rounds));
  }

  private Ended audit(String federation, String... more) throws IOException, InterruptedException {
    List<String> arguments =
        new ArrayList<>(
            List.of(
                "-m",
                "anabranch.audit",
                "--brokers",
                LocalBroker.shared().bootstrapServers(),
                "--federation",
                federation));
    arguments.addAll(List.of(more));
    return python.run(arguments.toArray(String[]::new));
  }
}
