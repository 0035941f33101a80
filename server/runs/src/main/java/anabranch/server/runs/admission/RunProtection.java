// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import anabranch.job.config.ConfigError;
import anabranch.job.config.ConfigException;
import anabranch.protocol.privacy.Masks;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.store.RunDefinition;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Masks a run of three or more sites, unless it or the server states a protection. The choice is
 * stored with the run, so a run keeps its protection in every later release.
 *
 * @param settings the run's own over those of the server, with the chosen protection
 * @param warnings why the run has no masks, if it would have had them by default
 */
record RunProtection(Map<String, String> settings, List<String> warnings) {

  /**
   * @param servers the unmasking servers that the server has
   */
  static RunProtection choose(
      RunSettings server,
      Map<String, String> requested,
      int sites,
      boolean trains,
      List<String> servers)
      throws ConfigException, IOException {
    Map<String, String> given =
        MaskScheme.chosen(server.resolve(requested, sites, trains), requested, servers);
    if (RunSettings.statesProtection(given) || sites < Masks.FEWEST_CONTRIBUTORS) {
      return new RunProtection(given, List.of());
    }
    Map<String, String> withMasks = new TreeMap<>(requested);
    withMasks.put(RunSettings.PROTECTION, "masked");
    Map<String, String> masked =
        MaskScheme.chosen(server.resolve(withMasks, sites, trains), requested, servers);
    // A run that names a scheme has asked for masks, and should get their errors.
    String obstacle =
        requested.containsKey(RunDefinition.SCHEME) ? null : obstacle(server, masked, sites);
    return obstacle == null
        ? new RunProtection(masked, List.of())
        : new RunProtection(
            given,
            List.of(
                "the run is not masked, so each site must consent to it. The obstacle to masks is: "
                    + obstacle));
  }

  /** Returns null if the run can have masks. */
  private static String obstacle(RunSettings server, Map<String, String> masked, int sites)
      throws IOException {
    try {
      server.validate(masked, sites);
      return null;
    } catch (ConfigException e) {
      ConfigError first = e.errors().getFirst();
      return new ConfigError(first.path(), "", first.problem()).toString();
    } catch (IllegalArgumentException e) {
      return e.getMessage();
    }
  }
}
