// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.GlobalModelReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ModelInitializer;
import anabranch.kafka.broker.FreePort;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentEncoder;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import anabranch.protocol.privacy.ModelKey;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import picocli.CommandLine;

/** Runs {@code serve} again and again on one folder, with one site that adds 1 to each weight. */
final class ServedFederation {

  private static final Topics TOPICS = new Topics("served");
  private static final float[] INITIAL = {0.3125f, -7.75f, 100.5f};

  final Path folder;
  private final KafkaConnection connection =
      new KafkaConnection("localhost:" + FreePort.find(), Map.of());
  private boolean initialized;

  ServedFederation(Path folder) {
    this.folder = folder;
  }

  /** The weights after they have moved by this much. */
  static float[] moved(float by) {
    return new float[] {INITIAL[0] + by, INITIAL[1] + by, INITIAL[2] + by};
  }

  Path newestCheckpoint() throws IOException {
    return ServeCheckpoints.newest(folder.resolve("flink")).orElseThrow();
  }

  Run start(String... options) {
    return new Run(options);
  }

  /** Starts {@code serve}, expects it to exit by itself, and returns its error. */
  String refusal(String... options) throws Exception {
    try (Run run = start(options)) {
      return run.error();
    }
  }

  /** One start of {@code serve}, on a thread of its own. */
  final class Run implements AutoCloseable {

    private final StringWriter out = new StringWriter();
    private final StringWriter err = new StringWriter();
    private final FutureTask<Integer> exit;
    private final Thread thread;
    private Announcement newest;

    private Run(String... options) {
      List<String> arguments =
          new ArrayList<>(
              List.of(
                  "serve",
                  "--port=0",
                  "--state=" + folder,
                  "--set=federation=" + TOPICS.federation(),
                  "--set=kafka.bootstrap-servers=" + connection.bootstrapServers(),
                  "--set=kafka.partitions.clients=1",
                  "--set=kafka.partitions.updates=1",
                  "--set=cohort.size=1",
                  "--set=round.deadline=1h"));
      arguments.addAll(List.of(options));
      CommandLine commands =
          Anabranch.commandLine()
              .setOut(new PrintWriter(out, true))
              .setErr(new PrintWriter(err, true));
      exit = new FutureTask<>(() -> commands.execute(arguments.toArray(String[]::new)));
      thread = new Thread(exit, "serve");
      thread.start();
    }

    String error() throws Exception {
      assertThat(exit.get()).as("%s%s", out, err).isEqualTo(1);
      return err.toString();
    }

    void awaitOutput(String text) throws InterruptedException {
      while (!out.toString().contains(text)) {
        pause();
      }
    }

    private void pause() throws InterruptedException {
      assertThat(exit.isDone()).as("serve has exited: %s%s", out, err).isFalse();
      Thread.sleep(50);
    }

    /** Waits for an open round that starts from this model version. */
    Announcement awaitRound(long version) throws Exception {
      awaitOutput("broker ");
      if (!initialized) {
        initialize();
      }
      awaitOutput("web UI");
      try (AnnouncementReader plans = new AnnouncementReader(connection, TOPICS)) {
        while (newest == null || newest.plan() == null || newest.modelVersion() != version) {
          pause();
          plans.poll(Duration.ZERO).forEach(news -> newest = news);
        }
      }
      return newest;
    }

    private void initialize() throws Exception {
      BlockShape block =
          new BlockShape("w", List.of(new TensorShape("w", List.of(3), Role.PARAMETER)));
      new ModelInitializer(connection, TOPICS)
          .publish(Segmenter.manifest("own", Map.of(), 4, List.of(block)), List.of(INITIAL));
      send(
          TOPICS.clients(),
          Records.encode(new ClientCheckIn("site", 1, ClientCheckIn.Status.READY, 8, 0, "")));
      initialized = true;
    }

    /** Answers the round that starts from this model version. */
    void answer(long version) throws Exception {
      Plan plan = awaitRound(version).plan();
      SegmentUpdate ones =
          new SegmentEncoder()
              .encode(
                  0, new float[] {1, 1, 1}, 0, 3, Reference.DELTA, EncodingSettings.DENSE_F32, 0);
      send(
          TOPICS.updates(),
          Records.encode(
              new ClientUpdate(
                  "site", 1, plan.planId(), plan.round(), 0, 1, 8, Map.of(), List.of(ones))));
    }

    private void send(String topic, byte[] value) throws Exception {
      try (KafkaProducer<byte[], byte[]> producer = connection.openProducer()) {
        producer
            .send(new ProducerRecord<>(topic, "site".getBytes(StandardCharsets.UTF_8), value))
            .get();
      }
    }

    /** The newest published weights. */
    float[] weights() {
      try (GlobalModelReader models =
          GlobalModelReader.ofDeployedBlocks(connection, TOPICS, ModelKey.NONE)) {
        return models.newest(Duration.ofMinutes(1)).orElseThrow().weights().get(0);
      }
    }

    /** Stops {@code serve} as Ctrl-C does. */
    @Override
    public void close() {
      thread.interrupt();
      assertThatCode(thread::join).doesNotThrowAnyException();
    }
  }
}
