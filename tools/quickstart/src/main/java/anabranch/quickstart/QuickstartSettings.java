// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import anabranch.client.link.Bandwidth;
import anabranch.job.encoding.EncodingPresets;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.TrainingSettings;
import anabranch.training.data.DatasetCatalog;
import anabranch.training.data.Partition;
import anabranch.training.fleet.DeviceSpeeds;
import anabranch.training.memory.MemoryNeed;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * What a quickstart runs.
 *
 * @param clients simulated clients, at least the cohort
 * @param cohort clients a round
 * @param rounds completed rounds after which it ends
 * @param partition how the training samples are divided among the clients
 * @param dataset what they train on
 * @param data folder of the data set's files, null for the shipped ones
 * @param architecture label of the network, null for the one that suits the data set
 * @param scalefl whether the network is trained block by block by clients of little memory
 * @param asynchronous whether devices have very different speeds and no round waits for them
 * @param memory bytes that clients give to training, in turn; empty if they do not say
 * @param protection who may see an update
 * @param epsilon of each record, by noise inside training; 0 for none
 * @param epochs passes over a client's samples in a round
 * @param learningRate of the clients
 * @param method as {@code training.method}
 * @param encoding name of the preset by which updates are encoded
 * @param downlink name of the preset by which changes of versions are, {@code none} to publish each
 *     version whole
 * @param seed of everything that is drawn
 * @param webPort port of Flink's web UI
 * @param brokerPort port of the broker, 0 for a free one
 * @param parallelism of the job
 * @param processes whether each client has a JVM of its own
 * @param uplink how fast each client sends
 * @param keepRunning whether everything stays up when the rounds are done
 * @param directory where the broker's data and the checkpoints lie; whoever gives it deletes it
 * @param output where the model and the report are put; made when missing
 */
public record QuickstartSettings(
    int clients,
    int cohort,
    int rounds,
    Partition partition,
    DatasetCatalog dataset,
    Path data,
    String architecture,
    boolean scalefl,
    boolean asynchronous,
    List<Long> memory,
    Protection.Kind protection,
    double epsilon,
    int epochs,
    double learningRate,
    String method,
    String encoding,
    String downlink,
    long seed,
    int webPort,
    int brokerPort,
    int parallelism,
    boolean processes,
    Bandwidth uplink,
    boolean keepRunning,
    Path directory,
    Path output) {

  private static final int MOST_CLIENTS = 1_000;
  private static final int MOST_SLOTS = 128;

  /** Of the devices in an asynchronous run, in seconds, and how much longer the slowest take. */
  private static final double MEDIAN_SECONDS = 1;

  private static final double SLOWNESS = 20;

  public QuickstartSettings {
    within("--clients", clients, 1, MOST_CLIENTS);
    within("--cohort", cohort, 1, MOST_CLIENTS);
    within("--rounds", rounds, 1, 1_000_000);
    within("--epochs", epochs, 1, 1_000);
    within("--web-port", webPort, 1, 65_535);
    within("--broker-port", brokerPort, 0, 65_535);
    within("--parallelism", parallelism, 1, MOST_SLOTS);
    require(
        learningRate > 0 && learningRate <= 100,
        "--learning-rate must be above 0 and at most 100, not " + learningRate);
    require(
        clients >= cohort,
        "--cohort %d is more than --clients %d: lower --cohort, or add clients"
            .formatted(cohort, clients));
    require(
        !asynchronous || !scalefl && !processes,
        "--asynchronous cannot be combined with --scalefl or --processes");
    memory = List.copyOf(memory);
    require(
        epsilon == 0 || epsilon >= 0.1 && epsilon <= 1_000,
        "--epsilon must be from 0.1 to 1000, not " + epsilon);
    require(
        memory.isEmpty() || !protection.hides(),
        "--memory cannot be combined with masked or encrypted updates, which must"
            + " contain every block");
    require(
        memory.isEmpty() || !scalefl, "--scalefl assigns its own memory limits: remove --memory");
    require(
        webPort != brokerPort,
        "--web-port and --broker-port are both %d: choose different ports".formatted(webPort));
  }

  /** How long clients take where they are devices of very different speeds. */
  DeviceSpeeds speeds() {
    return DeviceSpeeds.logNormal(clients, MEDIAN_SECONDS, SLOWNESS, seed);
  }

  /** Updates that make a version where no round waits for anybody. */
  int buffer() {
    return Math.max(1, cohort / 3);
  }

  /** How clients train: what suits the data set, with this run's epochs and learning rate. */
  TrainingSettings training() {
    TrainingSettings usual = dataset.defaults().training();
    return new TrainingSettings(
        epochs, usual.batchSize(), learningRate, usual.momentum(), usual.proximal(), Map.of());
  }

  /** What that training takes of memory. */
  MemoryNeed need() {
    TrainingSettings training = training();
    return new MemoryNeed(
        training.batchSize(),
        training.momentum() > 0,
        training.proximal() > 0,
        EncodingPresets.parse(encoding).restricted());
  }

  private static void within(String flag, int value, int least, int most) {
    require(
        value >= least && value <= most,
        "%s must be from %d to %d, not %d".formatted(flag, least, most, value));
  }

  private static void require(boolean condition, String message) {
    if (!condition) {
      throw new IllegalArgumentException(message);
    }
  }

  /** Whether the encoding is left to a method. */
  boolean encodesByMethod() {
    return !method.equals("fedavg") && encoding.equals("dense-f32");
  }
}
