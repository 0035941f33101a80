// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.protocol.message.TrainingSettings;
import java.util.ArrayList;
import java.util.List;

/** The federation's configuration that follows from a quickstart's settings. */
final class QuickstartConfig {

  private static final String FEDERATION = "quickstart";
  private static final String SOME_BROKER = "localhost:9092";

  private QuickstartConfig() {}

  /**
   * @param more keys, each {@code key=value}, that follow from what is trained
   * @throws ConfigException if a setting is not sound
   */
  static FederationConfig of(
      QuickstartSettings settings, List<String> more, String bootstrapServers)
      throws ConfigException {
    TrainingSettings training = settings.training();
    List<String> keys =
        new ArrayList<>(
            List.of(
                "federation=" + FEDERATION,
                "seed=" + settings.seed(),
                "kafka.bootstrap-servers=" + bootstrapServers,
                "round.limit=" + settings.rounds(),
                "round.deadline=1min",
                "cohort.size=" + settings.cohort(),
                // Whom the seed draws must not depend on who checked in first.
                "cohort.min-available=" + settings.clients(),
                "training.epochs=" + training.epochs(),
                "training.batch-size=" + training.batchSize(),
                "training.learning-rate=" + training.learningRate(),
                "training.momentum=" + training.momentum(),
                "training.proximal=" + training.proximal(),
                "training.method=" + settings.method(),
                "downlink.preset=" + settings.downlink()));
    if (!settings.encodesByMethod()) {
      keys.add("encoding.preset=" + settings.encoding());
    }
    if (settings.asynchronous()) {
      keys.add("round.trigger=fedbuff(%d)".formatted(settings.buffer()));
      keys.add("round.quorum=" + (settings.protection().hides() ? settings.buffer() : 1));
    }
    keys.addAll(more);
    return FederationConfigLoader.load(null, keys);
  }

  /**
   * @throws IllegalArgumentException if a setting is not sound; the message says which
   */
  static void requireSound(QuickstartSettings settings, List<String> more) {
    try {
      of(settings, more, SOME_BROKER);
    } catch (ConfigException e) {
      String problems =
          String.join(
              "; ",
              e.errors().stream()
                  .map(error -> flag(error.path()) + ": " + error.problem())
                  .toList());
      throw new IllegalArgumentException(problems, e);
    }
  }

  private static String flag(String path) {
    return switch (path) {
      case "encoding.preset" -> "--preset";
      case "training.method" -> "--method";
      case "downlink.preset" -> "--downlink-preset";
      case "training.epochs" -> "--epochs";
      case "training.learning-rate" -> "--learning-rate";
      case "cohort.size" -> "--cohort";
      case "cohort.min-available" -> "--clients";
      default -> path;
    };
  }
}
