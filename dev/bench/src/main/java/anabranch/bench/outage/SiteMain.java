// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.Topics;
import anabranch.protocol.message.Plan;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;

/** The shipped client at one site, with training that is known beforehand. */
public final class SiteMain {

  private static final int MILLIS = 1_000;

  private SiteMain() {}

  /** What a site is called, which sorts as its number does. */
  static String name(int site) {
    return "site-%02d".formatted(site);
  }

  /**
   * @param arguments folder of the run, number of the site, when the run began in milliseconds
   *     since 1970, address of the broker
   */
  public static void main(String[] arguments) throws Exception {
    Path folder = Path.of(arguments[0]);
    int site = Integer.parseInt(arguments[1]);
    EventLog events = EventLog.of(folder, name(site), Long.parseLong(arguments[2]));
    OutageSettings settings = OutageExperiment.settings(folder);
    Participant participant =
        new Participant(
            ParticipantSettings.of(
                    new Topics(AnabranchFederation.NAME),
                    new KafkaConnection(arguments[3]),
                    name(site))
                .withState(folder.resolve(name(site))),
            new Trainer(settings, site, events),
            new Listener(site, events));
    participant.start();
    Thread.currentThread().join();
  }

  record Trainer(OutageSettings settings, int site, EventLog events) implements LocalTrainer {

    @Override
    public long samples() {
      return settings.training().samples(site);
    }

    @Override
    public TrainingResult train(TrainingTask task) throws InterruptedException {
      SyntheticTraining training = settings.training();
      Map<Integer, float[]> blocks = new HashMap<>();
      task.weights().forEach((block, weights) -> blocks.put(block, weights.clone()));
      int kept = trainedBefore(task);
      for (int epoch = 1; epoch <= task.settings().epochs(); epoch++) {
        if (epoch > kept) {
          Thread.sleep((long) MILLIS * settings.trainingSeconds() / task.settings().epochs());
        }
        for (Map.Entry<Integer, float[]> block : blocks.entrySet()) {
          training.train(block.getValue(), block.getKey(), site, task.round(), epoch);
        }
        if (epoch > kept) {
          int trained = epoch;
          task.progress().keep(out -> out.writeInt(trained));
          events.add(Event.Kind.EPOCH_TRAINED, site, task.round());
        }
      }
      return new TrainingResult(blocks, samples(), Map.of());
    }
  }

  /**
   * Epochs that were trained before the process was killed. Others keep weights; here these follow
   * from the number, and the time that training takes is the sleep.
   */
  private static int trainedBefore(TrainingTask task) {
    try (DataInputStream kept = task.progress().kept().orElse(null)) {
      return kept == null ? 0 : kept.readInt();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private record Listener(int site, EventLog events) implements ParticipantListener {

    @Override
    public void sent(Plan plan, long samples, Map<String, Double> metrics, long recordBytes) {
      events.add(Event.Kind.UPDATE_SENT, site, plan.round());
    }

    @Override
    public void stopped(Throwable cause) {
      // Where its supervisor sees it.
      Runtime.getRuntime().halt(1);
    }
  }
}
