// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.local.RemoteControl;
import anabranch.protocol.message.Announcement.State;
import anabranch.protocol.message.RunCommand.Action;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import java.time.Duration;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** The auditor follows Adam's state in a real job through a rollback and a start without state. */
@Timeout(value = 15, unit = TimeUnit.MINUTES)
@Tag("full")
class AuditedHistoryITCase {

  private static final ModelDefinition MODEL = Architecture.MLP.define(Map.of("hidden", "2"));

  @Test
  void everyVersionIsConfirmed() throws Exception {
    PythonEnvironment python = PythonEnvironment.orSkip();
    try (LocalFederation federation =
        LocalFederation.of(
                "federation=audited-history",
                "checkpoint.interval=300ms",
                "cohort.size=2",
                "cohort.min-available=2",
                "round.limit=3",
                "model.ring=16",
                "aggregation.optimizer=adam(0.01)")
            .model(MODEL::manifest, MODEL.initialWeights(1))
            .shared()
            .start()) {
      RemoteControl job = new RemoteControl(federation.connection(), federation.config().topics());
      train(federation, 3);
      job.rollBack("1");
      job.send(Action.STOP_AFTER, 2);
      job.send(Action.RESUME, 0);
      train(federation, 6);
      federation.cancel();
      federation.submit(JobStart.PLAIN);
      job.send(Action.STOP_AFTER, 2);
      train(federation, 8);

      PythonEnvironment.Ended audit =
          python.run(
              "-m",
              "anabranch.audit",
              "--federation=audited-history",
              "--brokers=" + federation.connection().bootstrapServers());

      assertThat(audit.output()).contains("7 of 7 checked rounds").doesNotContain("cannot check");
      assertThat(audit.exitCode()).isZero();
    }
  }

  private static void train(LocalFederation federation, long version) throws Exception {
    try (Participant small = site(federation, "small", 7);
        Participant large = site(federation, "large", 3_000_000);
        AnnouncementReader plans =
            new AnnouncementReader(federation.connection(), federation.config().topics())) {
      small.start();
      large.start();
      while (plans.poll(Duration.ofMillis(100)).stream()
          .noneMatch(news -> news.state() == State.FINISHED && news.modelVersion() == version)) {
        federation.requireHealth();
      }
    }
  }

  private static Participant site(LocalFederation federation, String name, long samples) {
    return new Participant(
        ParticipantSettings.of(federation.config().topics(), federation.connection(), name),
        new Walker(samples),
        ParticipantListener.NONE);
  }

  private record Walker(long samples) implements LocalTrainer {

    @Override
    public TrainingResult train(TrainingTask task) {
      SplittableRandom random = new SplittableRandom(task.seed() + samples);
      Map<Integer, float[]> blocks = task.ofBlocks(block -> task.weights().get(block).clone());
      blocks.forEach((block, weights) ->
          task.parameters(block).forEach(i -> weights[i] += random.nextFloat(-1, 1)));
      return new TrainingResult(blocks, samples, Map.of());
    }
  }
}
