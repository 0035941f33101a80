// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.upgrade;

import anabranch.client.invitation.Invitation;
import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Random;

/**
 * A site that uses only the API of release 42278f1d, so that it runs on either release's jars.
 *
 * @param gate while this file exists, round 3 does not finish training
 */
record JavaSite(long samples, Path gate) implements LocalTrainer {

  /** Arguments: invitation, state directory, samples, gate. Runs until it is killed. */
  public static void main(String[] arguments) throws Exception {
    new Participant(
            Invitation.read(Path.of(arguments[0])).settings().withState(Path.of(arguments[1])),
            new JavaSite(Long.parseLong(arguments[2]), Path.of(arguments[3])),
            ParticipantListener.NONE)
        .start();
    Thread.currentThread().join();
  }

  @Override
  public TrainingResult train(TrainingTask task) throws InterruptedException {
    System.out.println("training round " + task.round());
    while (task.round() == 3 && Files.exists(gate)) {
      Thread.sleep(100);
    }
    Random random = new Random(1000 * samples + task.round());
    Map<Integer, float[]> trained = new HashMap<>();
    for (int block : task.trainBlocks()) {
      float[] weights = task.weights().get(block).clone();
      for (int i = 0; i < weights.length; i++) {
        weights[i] += 0.3f * (random.nextFloat() - weights[i]);
      }
      trained.put(block, weights);
    }
    return new TrainingResult(trained, samples, Map.of());
  }
}
