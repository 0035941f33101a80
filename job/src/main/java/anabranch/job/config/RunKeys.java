// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.Internal;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * The keys that a submitted run may set. All others belong to the server, and so does a new section
 * until it is listed here. No run key names a file or an address, or takes {@link References}.
 */
@Internal
public final class RunKeys {

  private static final Set<String> SECTIONS =
      Set.of(
          "seed",
          "model",
          "round",
          "cohort",
          "stop",
          "evaluation",
          "aggregation",
          "average",
          "training",
          "encoding",
          "downlink",
          "schedule",
          "curriculum",
          "privacy",
          "noise",
          "report");

  /** Of sections that also have keys of the server. */
  private static final Set<String> SINGLE_KEYS =
      Set.of(
          "kafka.keep-updates",
          "protection.kind",
          "protection.scheme",
          "protection.bits",
          "protection.words",
          "protection.slices",
          "protection.opening-deadline");

  private RunKeys() {}

  /**
   * Returns a submission's settings by their current names, without evaluating any value.
   *
   * @param settings each of the form {@code key=value}
   * @throws ConfigException if one is not a declared key
   * @throws IllegalArgumentException if one belongs to the server
   */
  public static Map<String, String> read(List<String> settings) throws ConfigException {
    Map<String, String> given = FederationConfigLoader.given(null, settings);
    ConfigErrors errors = new ConfigErrors();
    given.forEach((path, text) -> {
      if (belongsToServer(path)) {
        throw new IllegalArgumentException(
            "%s is a setting of the server, so a run cannot set it: remove it"
                .formatted(path.replaceAll("[\\p{C}\\p{Zl}\\p{Zp}]", " ")));
      }
      ConfigEntry entry = new ConfigEntry(path, text, "--set");
      UnknownKey.problem(entry).ifPresent(problem -> errors.add(entry, problem));
    });
    errors.throwIfAny("configuration");
    return given;
  }

  /** Whether the path is a declared key that no run may set, or an entry of one. */
  public static boolean belongsToServer(String path) {
    return declared(path)
        .filter(key -> !SINGLE_KEYS.contains(key) && !SECTIONS.contains(key.split("\\.")[0]))
        .isPresent();
  }

  private static Optional<String> declared(String path) {
    return ConfigKeys.all().stream()
        .filter(key -> path.equals(key.path()) || key.isMap() && path.startsWith(key.path() + "."))
        .map(ConfigKey::path)
        .findFirst();
  }
}
