// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import static anabranch.job.testkit.RecordedFederation.PATIENCE;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.topic.GlobalModel;
import anabranch.client.topic.GlobalModelReader;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.job.testkit.Await;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.local.RemoteControl;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * One client sends a huge update, and the operator rolls it back. No client has a gradient after
 * that, so any movement of the model is left over from the undone rounds.
 */
@Tag("full")
class RollbackITCase {

  private static final int SIZE = 200;

  @TempDir Path states;

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "top-k | encoding.preset=top-k(0.1, f16)",
        "group-stc | encoding.preset=group-stc(1/25)",
        "scaffold | training.method=scaffold"
      })
  @Tag("full")
  void badUpdateDoesNotComeBack(String name, String setting) throws Exception {
    try (LocalFederation federation = prepare("undone-" + name, setting)) {
      federation.submit(JobStart.PLAIN);
      float[] spoiled = trainUntil(federation, 3, 1, 1_000);

      RemoteControl operator =
          new RemoteControl(federation.connection(), federation.config().topics());
      operator.rollBack("1");
      float[] restored = newest(federation).weights().get(0);
      operator.send(RunCommand.Action.STOP_AFTER, 3);
      operator.send(RunCommand.Action.RESUME, 0);
      JobStart restart = JobStart.PLAIN.from(federation.stopWithSavepoint());
      federation.submit(restart);

      assertThat(restored).isNotEqualTo(spoiled).isNotEqualTo(new float[SIZE]);
      assertThat(trainUntil(federation, 7, 0, 0)).isEqualTo(restored);
    }
  }

  @Test
  void rewindDiscardsTheControlVariatesOfJobAndClientsTogether() throws Exception {
    try (LocalFederation federation = prepare("rewound", "training.method=scaffold")) {
      federation.submit(JobStart.PLAIN);
      float[] saved = trainUntil(federation, 3, 1, 1);
      JobStart fromSavepoint = JobStart.PLAIN.from(federation.stopWithSavepoint());
      RemoteControl operator =
          new RemoteControl(federation.connection(), federation.config().topics());
      federation.submit(fromSavepoint);
      operator.send(RunCommand.Action.LIMIT, 5);
      trainUntil(federation, 5, 1_000, 0);
      federation.cancel();

      federation.submit(fromSavepoint.rewinding());
      Await.until("the rewind", PATIENCE, () -> newest(federation).version() == 6);
      operator.send(RunCommand.Action.STOP_AFTER, 2);

      assertThat(trainUntil(federation, 8, 0, 0)).isEqualTo(saved);
    }
  }

  private static LocalFederation prepare(String name, String setting) throws Exception {
    TensorShape weights = new TensorShape("weights", List.of(SIZE), Role.PARAMETER);
    List<BlockShape> blocks = List.of(new BlockShape("all", List.of(weights)));
    return LocalFederation.of("federation=" + name, "cohort.size=2", "round.limit=3", setting)
        .model(
            ring -> Segmenter.manifest("test", Map.of(), ring, blocks, List.of()),
            List.of(new float[SIZE]))
        .shared()
        .prepare();
  }

  /** Starts both clients from their directories, and stops them at a version. */
  private float[] trainUntil(LocalFederation federation, long version, float step, float badStep)
      throws Exception {
    try (Participant ann = participant(federation, "ann", new Steps(1, step, step));
        Participant bob = participant(federation, "bob", new Steps(2, step, badStep))) {
      ann.start();
      bob.start();
      Await.until(
          "version " + version,
          PATIENCE,
          () -> {
            Announcement newest = newest(federation).announcement();
            return newest.modelVersion() == version && newest.plan() == null;
          });
    }
    return newest(federation).weights().get(0);
  }

  private Participant participant(LocalFederation federation, String id, LocalTrainer trainer) {
    return new Participant(
        ParticipantSettings.of(federation.config().topics(), federation.connection(), id)
            .withState(states.resolve(id)),
        trainer,
        ParticipantListener.NONE);
  }

  private static GlobalModel newest(LocalFederation federation) {
    try (GlobalModelReader reader =
        GlobalModelReader.ofAllBlocks(federation.connection(), federation.config().topics())) {
      return reader.newest(PATIENCE).orElseThrow();
    }
  }

  /** Takes a random step, and follows the gradient correction that a method asks for. */
  private record Steps(long seed, float size, float sizeInRoundTwo) implements LocalTrainer {

    @Override
    public long samples() {
      return 10;
    }

    @Override
    public TrainingResult train(TrainingTask task) {
      Random random = new Random(100 * seed + task.round());
      float scale = task.round() == 2 ? sizeInRoundTwo : size;
      double walked = task.settings().learningRate() * task.settings().stepsOf(samples());
      float[] correction = task.gradientCorrections().getOrDefault(0, new float[SIZE]);
      float[] trained = task.weights().get(0).clone();
      for (int i = 0; i < SIZE; i++) {
        trained[i] += (float) (scale * random.nextGaussian() - walked * correction[i]);
      }
      return new TrainingResult(Map.of(0, trained), samples(), Map.of());
    }
  }
}
