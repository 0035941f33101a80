// SPDX-License-Identifier: Apache-2.0
package anabranch.client.example;

import anabranch.client.data.LocalData;
import anabranch.client.link.Bandwidth;
import anabranch.client.round.*;
import anabranch.client.topic.*;
import anabranch.client.train.*;
import anabranch.job.Main;
import anabranch.job.config.*;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.ModelManifest;
import java.lang.reflect.Field;
import java.time.Duration;
import java.util.*;
import org.apache.flink.core.execution.JobClient;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Runs one round of the federation "clinics" with an embedded job and four kinds of client. */
public final class Federated {

  private Federated() {}

  /** Returns the weights after the round. The topics must exist. */
  public static float[] run(String brokers, float[][] rows, int[] labels, List<String> events)
      throws Exception {
    FederationConfig config =
        FederationConfigLoader.load(
            null,
            List.of(
                "federation=clinics",
                "kafka.bootstrap-servers=" + brokers,
                "cohort.size=4",
                "round.quorum=3",
                "round.limit=1",
                "round.parts=independent",
                "hold.budget=64mb",
                "aggregation.server-learning-rate=0.5"));
    KafkaConnection connection = new KafkaConnection(brokers);

    // The documented client has a fixed address.
    OwnClient documented = new OwnClient();
    Field address = OwnClient.class.getDeclaredField("connection");
    address.setAccessible(true);
    address.set(documented, connection);
    documented.publishVersionZero();

    StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(1);
    Main.define(env, config, false);
    JobClient job = env.executeAsync(Main.jobName(config));

    LocalData data = LocalData.withoutHeldOut(new Measurements(rows, labels));
    ParticipantListener listener =
        new ParticipantListener() {
          @Override
          public void satOut(Plan plan, RuntimeException cause) {
            events.add("sat out " + plan.trainBlocks() + " in stage " + plan.stage());
          }
        };
    LocalTrainer tooLarge =
        new LocalTrainer() {
          @Override
          public TrainingResult train(TrainingTask task, LocalData own) {
            return constant(1000, own);
          }

          @Override
          public OptionalLong expectedMemory(ModelManifest manifest, Plan plan, LocalData own) {
            return OptionalLong.of((long) own.train().size() << 30);
          }
        };
    ParticipantSettings small =
        new ParticipantSettings(
            config.topics(), connection, "small", 1L << 30, "test",
            Bandwidth.UNLIMITED, Bandwidth.UNLIMITED, null);

    try (Participant first = documented.takePart("documented", rows, labels);
        Participant second =
            new Participant(
                ParticipantSettings.of(config.topics(), connection, "lambda"),
                data,
                (task, own) -> constant(2, own),
                ParticipantListener.NONE);
        Participant third =
            new Participant(
                ParticipantSettings.of(config.topics(), connection, "reference"),
                data,
                new LogisticRegression()::train,
                ParticipantListener.NONE);
        Participant fourth = new Participant(small, data, tooLarge, listener);
        GlobalModelReader reader = GlobalModelReader.ofAllBlocks(connection, config.topics())) {
      List.of(second, third, fourth).forEach(Participant::start);
      return reader.version(1, Duration.ofMinutes(3)).orElseThrow().weights().get(0);
    } finally {
      job.cancel().get();
    }
  }

  /** Returns what the documented trainer makes of version 0, on its own. */
  public static float[] alone(float[][] rows, int[] labels, boolean split) {
    Measurements samples = new Measurements(rows, labels);
    TrainingTask task =
        new TrainingTask(
            LogisticRegression.manifest(24),
            Map.of(0, new float[25]),
            List.of(0),
            new anabranch.protocol.message.TrainingSettings(1, 20, 0.05, 0, 0, Map.of()),
            1, 1, 0, 0, 0);
    return new LogisticRegression()
        .train(task, split ? LocalData.split(samples, 1) : LocalData.withoutHeldOut(samples))
        .blocks()
        .get(0);
  }

  private static TrainingResult constant(float value, LocalData data) {
    float[] weights = new float[25];
    Arrays.fill(weights, value);
    return new TrainingResult(Map.of(0, weights), data.train().size(), Map.of());
  }
}
