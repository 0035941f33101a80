// SPDX-License-Identifier: Apache-2.0
package anabranch.training.torch;

import static java.util.stream.Collectors.toMap;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;

import anabranch.client.train.TrainingProgress;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.message.TrainingSettings;
import anabranch.training.data.Dataset;
import anabranch.training.data.FashionMnist;
import anabranch.training.data.LocalData;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Training that is broken off behind an epoch and taken up by another trainer. */
class ResumedTrainingTest {

  private static final Dataset IMAGES =
      FashionMnist.shipped().train().subset(IntStream.range(0, 100).toArray());

  /** Its buffers change with every batch. */
  private static final ModelDefinition MODEL =
      Architecture.RESNET.define(Map.of("norm", "batch", "layers", "1,1", "widths", "8,16"));

  private static final List<float[]> INITIAL = MODEL.initialWeights(1);

  /** Keeps everything in memory and interrupts the training at a moment. */
  private static final class Interrupting implements TrainingProgress {

    private int left;
    private int epochs;
    private byte[] bytes;

    private Interrupting(int after) {
      this.left = after;
    }

    @Override
    public Optional<DataInputStream> kept() {
      return Optional.ofNullable(bytes).map(ByteArrayInputStream::new).map(DataInputStream::new);
    }

    @Override
    public void keep(Content content) {
      ByteArrayOutputStream out = new ByteArrayOutputStream();
      try {
        content.writeTo(new DataOutputStream(out));
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
      bytes = out.toByteArray();
      epochs++;
      left--;
      if (left == 0) {
        Thread.currentThread().interrupt();
      }
    }
  }

  @ParameterizedTest
  @CsvSource({"0, 0", "0.9, 0", "0.9, 0.5"})
  void resultIsThatOfATrainingWithoutABreak(double momentum, double proximal) throws Exception {
    TrainingSettings settings = new TrainingSettings(4, 30, 0.05, momentum, proximal, Map.of());
    Map<Integer, float[]> weights =
        IntStream.range(0, INITIAL.size()).boxed().collect(toMap(block -> block, INITIAL::get));
    List<Integer> trained = IntStream.range(1, INITIAL.size()).boxed().toList();
    TrainingTask task =
        new TrainingTask(MODEL.manifest(4), weights, trained, settings, 1, 1, 0, 0, 5);
    TrainingResult undisturbed = train(task);

    Interrupting whole = new Interrupting(Integer.MAX_VALUE);
    train(task.withProgress(whole));
    Interrupting progress = new Interrupting(2);
    TrainingTask disturbed = task.withProgress(progress);
    assertThatExceptionOfType(InterruptedException.class)
        .isThrownBy(() -> train(disturbed))
        .withMessageContaining("epoch 2");
    TrainingResult resumed = train(disturbed);

    assertThat(progress.epochs).as("no epoch is trained twice").isEqualTo(whole.epochs);
    assertThat(resumed.blocks()).containsOnlyKeys(trained.toArray(Integer[]::new));
    resumed
        .blocks()
        .forEach((block, vector) -> assertThat(vector).isEqualTo(undisturbed.blocks().get(block)));
    assertThat(resumed.metrics().get("loss")).isEqualTo(undisturbed.metrics().get("loss"));
  }

  private static TrainingResult train(TrainingTask task) throws InterruptedException {
    return new TorchTrainer().train(task, LocalData.withoutHeldOut(IMAGES));
  }
}
