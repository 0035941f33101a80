// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.HostDefault;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/**
 * Defaults that only federations created by {@code serve} get. A folder records the edition that it
 * was created with, so a later release does not change the behaviour of an existing federation. The
 * exception is how long a round waits for a site that is working.
 */
final class ServeDefaults {

  /** What each edition adds, from edition 1 on. Never change one that has been released. */
  private static final List<List<HostDefault>> EDITIONS =
      List.of(
          List.of(
              HostDefault.of("kafka.keep-updates", "false"),
              HostDefault.of("round.max-deadline", "1h", "round.deadline")));

  /** The edition of a folder that is created now. Folders of earlier releases have edition 0. */
  static final int NEWEST = EDITIONS.size();

  private static final Duration LONGEST_ROUND = Duration.ofDays(1);

  /** Loads the operator's configuration with some defaults. */
  interface Loader {
    FederationConfig load(List<HostDefault> defaults) throws ConfigException;
  }

  private ServeDefaults() {}

  /** Applies a folder's defaults, and lets rounds wait unless the operator has set a deadline. */
  static FederationConfig apply(List<HostDefault> ofFolder, Loader loader) throws ConfigException {
    FederationConfig stored = loader.load(ofFolder);
    // Updates must outlast two rounds, and a configuration that was valid must stay so.
    long seconds =
        Math.min(
            LONGEST_ROUND.toSeconds(), stored.kafka().topics().updatesRetention().toSeconds() / 2);
    List<HostDefault> all = new ArrayList<>(ofFolder);
    all.add(
        0,
        HostDefault.of(
            "round.max-deadline",
            seconds % 3600 == 0 ? seconds / 3600 + "h" : seconds + "s",
            "round.deadline"));
    // Plan ids are hashed from the settings, so an upgrade would otherwise abandon the open round.
    return loader.load(all).withSettings(stored.settings());
  }

  /** The newest come first, because the first default of a key applies. */
  static List<HostDefault> of(int edition) {
    return IntStream.iterate(edition - 1, index -> index >= 0, index -> index - 1)
        .mapToObj(EDITIONS::get)
        .flatMap(List::stream)
        .toList();
  }
}
