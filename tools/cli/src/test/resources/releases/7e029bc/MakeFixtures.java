// SPDX-License-Identifier: Apache-2.0
import anabranch.client.data.Dataset;
import anabranch.client.data.LocalData;
import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.topic.GlobalModelReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ModelInitializer;
import anabranch.client.topic.SafetensorsFile;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.job.Main;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.kafka.broker.LocalBroker;
import anabranch.kafka.topics.TopicParameters;
import anabranch.kafka.topics.TopicSetup;
import anabranch.kafka.topics.TopicTable;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Makes the fixtures. Runs on the class path of release 7e029bc, see README.md. */
public final class MakeFixtures {
  static final ModelManifest MANIFEST =
      Segmenter.manifest("fixture", Map.of(), 4, List.of(block("a", 7), block("b", 9), block("c", 5)));
  static String servers;
  static KafkaConnection kafka;
  static Path work;

  public static void main(String[] arguments) throws Exception {
    work = Path.of(arguments[0]);
    try (LocalBroker broker = LocalBroker.start()) {
      servers = broker.bootstrapServers();
      kafka = new KafkaConnection(servers);
      scenario("staged", 10, Map.of("execution.checkpointing.data-inline-threshold", "1kb"),
          "round.limit: 13", "encoding.preset: top-k(0.2)", "downlink.preset: top-k(0.1)",
          "aggregation.server-learning-rate: 0.7", "schedule.blocks: freeze",
          "schedule.freeze.window: 2", "schedule.freeze.evaluations: 3",
          "schedule.freeze.change: 1", "schedule.freeze.level: 1", "curriculum.kind: adaptive",
          "curriculum.lambda.from: 0.1", "curriculum.lambda.to: 0.9",
          "curriculum.adaptive.tolerance: 0.5");
      scenario("rocksdb", 8,
          Map.of("state.backend.type", "rocksdb", "execution.checkpointing.snapshot-compression", "true"),
          "round.limit: 11", "encoding.preset: stc(0.25)", "downlink.preset: stc(0.25)",
          "schedule.blocks: round-robin", "schedule.rounds-per-block: 2");
      scenario("plain", 3, Map.of("execution.checkpointing.snapshot-compression", "true"), "round.limit: 4");
      scenario("quantized", 4, Map.of(), "round.limit: 0", "downlink.preset: qsgd(6)");
    } catch (Exception e) {
      e.printStackTrace();
      System.exit(1);
    }
    System.exit(0);
  }

  static BlockShape block(String name, int rows) {
    return new BlockShape(name, List.of(
        new TensorShape(name + ".weight", List.of(rows, 6), Role.PARAMETER),
        new TensorShape(name + ".mean", List.of(rows), Role.BUFFER)));
  }

  /** Depends on the weights, the client and the curriculum, but not on the round number. */
  static TrainingResult train(TrainingTask task, int client) {
    Map<Integer, float[]> blocks = new HashMap<>();
    for (int block : task.trainBlocks()) {
      float[] weights = task.weights().get(block).clone();
      Random random = new Random(31L * java.util.Arrays.hashCode(weights) + client);
      for (int i = 0; i < weights.length; i++) {
        weights[i] += (float) ((0.1 + task.lambda()) * (random.nextDouble() - 0.5) - 1.7 * weights[i]);
      }
      blocks.put(block, weights);
    }
    return new TrainingResult(blocks, 10 + 7 * client,
        Map.of("loss", 1.0 / (1 + client), "nhsicX", 0.25, "nhsicY", 0.5, "nhsicBatch", 20.0));
  }

  static void scenario(String name, int stopInRound, Map<String, String> flink, String... settings)
      throws Exception {
    Path out = Files.createDirectories(work.resolve(name));
    List<String> lines = new ArrayList<>(List.of("federation: " + name,
        "kafka.bootstrap-servers: localhost:9092", "kafka.partitions.model: 2", "cohort.size: 3",
        "checkpoint.interval: 100ms"));
    lines.addAll(List.of(settings));
    Path file = Files.write(out.resolve("federation.yaml"), lines);
    if (!lines.contains("round.limit: 0")) {
      reference(file, name, out);
    }

    FederationConfig config = load(file, name);
    Path checkpoints = work.resolve(name + "-checkpoints");
    JobClient job = start(config, flink, checkpoints);
    List<Participant> clients = clients(config, stopInRound, work.resolve(name + "-clients"));
    await(() -> read(config.topics().updates()).size() == 3 * stopInRound - 1);
    // The third client sends half of an update, so that the state holds payloads.
    ClientUpdate other = null;
    for (ConsumerRecord<byte[], byte[]> record : read(config.topics().updates())) {
      ClientUpdate update = Records.decodeClientUpdate(record.value());
      other = update.round() == stopInRound ? update : other;
    }
    long session = new com.fasterxml.jackson.databind.ObjectMapper()
        .readTree(work.resolve(name + "-clients/site-2/state.json").toFile()).get("session").asLong();
    try (KafkaProducer<byte[], byte[]> producer = new KafkaProducer<>(
        Map.of("bootstrap.servers", servers), new ByteArraySerializer(), new ByteArraySerializer())) {
      producer.send(new ProducerRecord<>(config.topics().updates(), "site-2".getBytes(),
          Records.encode(new ClientUpdate("site-2", session, other.planId(), other.round(), 0, 2, 24,
              Map.of(), other.segments().subList(0, 1), null, null))));
      producer.send(new ProducerRecord<>(config.topics().updates(), "site-9".getBytes(), "garbage".getBytes()));
    }
    await(() -> !read(config.topics().rejected()).isEmpty());
    Thread.sleep(1000);
    copy(work.resolve(name + "-clients"), out.resolve("clients"));
    copy(Path.of(new java.net.URI(job.stopWithSavepoint(
        false, work.resolve(name + "-savepoints").toUri().toString(), SavepointFormatType.CANONICAL).get())),
        out.resolve("savepoint"));
    job.getJobExecutionResult().get();
    try (Stream<Path> files = Files.walk(checkpoints)) {
      copy(files.filter(path -> path.endsWith("_metadata")).map(Path::getParent)
          .max(Comparator.comparingInt(path -> Integer.parseInt(path.getFileName().toString().substring(4))))
          .orElseThrow(), out.resolve("checkpoint"));
    }
    List<String> records = new ArrayList<>();
    for (String topic : List.of("clients", "model", "deltas", "plans", "rounds", "rejected", "control")) {
      for (ConsumerRecord<byte[], byte[]> record : read(name + "." + topic)) {
        records.add(String.join(" ", topic, "" + record.partition(), "" + record.timestamp(),
            text(record.key()), text(record.value())));
      }
    }
    Files.write(out.resolve("topics.txt"), records);
    try (GlobalModelReader reader = GlobalModelReader.ofDeployedBlocks(kafka, config.topics())) {
      SafetensorsFile.of(reader.newest(Duration.ofSeconds(10)).orElseThrow())
          .writeTo(out.resolve("model.safetensors"));
    }
    clients.forEach(Participant::leave);
    clients.forEach(Participant::close);
    System.out.println("made " + name);
  }

  /** The same federation without an interruption. */
  static void reference(Path file, String name, Path out) throws Exception {
    FederationConfig config = load(file, name + "-reference");
    JobClient job = start(config, Map.of(), work.resolve(name + "-reference-checkpoints"));
    List<Participant> clients = clients(config, -1, work.resolve(name + "-reference-clients"));
    await(() -> read(config.topics().plans()).stream()
        .anyMatch(record -> Records.decodeAnnouncement(record.value()).state() == Announcement.State.FINISHED));
    List<String> rounds = new ArrayList<>();
    for (ConsumerRecord<byte[], byte[]> record : read(config.topics().rounds())) {
      RoundReport report = Records.decodeRoundReport(record.value());
      rounds.add(report.round() + " " + report.outcome() + " " + report.modelVersion() + " " + report.stage()
          + " " + report.lambda() + " " + report.deltaNorm() + " " + report.movement());
    }
    Files.write(out.resolve("reference-rounds.txt"), rounds);
    try (GlobalModelReader reader = GlobalModelReader.ofDeployedBlocks(kafka, config.topics())) {
      SafetensorsFile.of(reader.newest(Duration.ofSeconds(10)).orElseThrow())
          .writeTo(out.resolve("reference.safetensors"));
    }
    clients.forEach(Participant::leave);
    clients.forEach(Participant::close);
    job.cancel().get();
  }

  static FederationConfig load(Path file, String name) throws Exception {
    return FederationConfigLoader.load(file, List.of("federation=" + name, "kafka.bootstrap-servers=" + servers));
  }

  static JobClient start(FederationConfig config, Map<String, String> flink, Path checkpoints) throws Exception {
    try (TopicSetup setup = TopicSetup.connect(Map.of("bootstrap.servers", servers))) {
      setup.create(TopicTable.of(config.topics(), TopicParameters.singleBroker()));
    }
    Random random = new Random(7);
    List<float[]> weights = MANIFEST.blocks().stream().map(block -> new float[block.size()]).toList();
    for (float[] vector : weights) {
      for (int i = 0; i < vector.length; i++) {
        vector[i] = (float) random.nextGaussian();
      }
    }
    new ModelInitializer(kafka, config.topics()).publish(MANIFEST, weights);
    Configuration settings = Configuration.fromMap(flink);
    settings.setString("execution.checkpointing.dir", checkpoints.toUri().toString());
    settings.setString("rest.bind-address", "localhost");
    StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(2, settings);
    Main.define(env, config, false);
    JobClient job = env.executeAsync(Main.jobName(config));
    // Flink deletes the checkpoints of a job that is stopped with a savepoint, so keep copies.
    Thread keeper = new Thread(() -> {
      while (!job.getJobExecutionResult().isDone()) {
        try (Stream<Path> files = Files.walk(checkpoints.resolve(job.getJobID().toString()))) {
          for (Path metadata : files.filter(path -> path.endsWith("_metadata")).toList()) {
            Path draft = work.resolve("draft-" + System.nanoTime());
            Path kept = checkpoints.resolve(metadata.getParent().getFileName());
            if (!Files.exists(kept)) {
              copy(metadata.getParent(), draft);
              if (Files.exists(metadata)) {
                Files.move(draft, kept);
              }
            }
          }
          Thread.sleep(30);
        } catch (Exception e) {
          Thread.yield();
        }
      }
    });
    keeper.setDaemon(true);
    if (!config.federation().endsWith("-reference")) {
      keeper.start();
    }
    return job;
  }

  static List<Participant> clients(FederationConfig config, int stopInRound, Path states) {
    List<Participant> clients = new ArrayList<>();
    for (int number = 0; number < 3; number++) {
      int client = number;
      Dataset samples = new Dataset() {
        public int size() { return 10 + 7 * client; }
        public List<Integer> shape() { return List.of(1); }
        public int classes() { return 2; }
        public int label(int sample) { return 0; }
        public void copyFeatures(int sample, float[] target, int offset) {}
      };
      Participant participant = new Participant(
          ParticipantSettings.of(config.topics(), kafka, "site-" + client).withState(states.resolve("site-" + client)),
          LocalData.withoutHeldOut(samples),
          (task, data) -> {
            if (client == 2 && task.round() == stopInRound) {
              Thread.sleep(Long.MAX_VALUE);
            }
            return train(task, client);
          },
          ParticipantListener.NONE);
      participant.start();
      clients.add(participant);
    }
    return clients;
  }

  static List<ConsumerRecord<byte[], byte[]>> read(String topic) {
    try (var consumer = new org.apache.kafka.clients.consumer.KafkaConsumer<>(
        Map.<String, Object>of("bootstrap.servers", servers, "isolation.level", "read_committed", "fetch.max.wait.ms", "20"),
        new org.apache.kafka.common.serialization.ByteArrayDeserializer(),
        new org.apache.kafka.common.serialization.ByteArrayDeserializer())) {
      List<TopicPartition> partitions =
          consumer.partitionsFor(topic).stream().map(info -> new TopicPartition(topic, info.partition())).toList();
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      Map<TopicPartition, Long> ends = consumer.endOffsets(partitions);
      List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
      while (partitions.stream().anyMatch(partition -> consumer.position(partition) < ends.get(partition))) {
        consumer.poll(Duration.ofMillis(50)).forEach(records::add);
      }
      return records;
    }
  }

  static void await(Callable<Boolean> condition) throws Exception {
    while (!condition.call()) {
      Thread.sleep(500);
    }
  }

  static String text(byte[] bytes) {
    return bytes == null ? "-" : Base64.getEncoder().encodeToString(bytes);
  }

  static void copy(Path from, Path to) throws Exception {
    try (Stream<Path> files = Files.walk(from)) {
      for (Path file : files.toList()) {
        Files.copy(file, to.resolve(from.relativize(file).toString()));
      }
    }
  }
}
