// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.job.config.AutoEncoding;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.job.config.FederationConfigLoader;
import anabranch.protocol.model.ModelOutline;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.function.Consumer;

/** Chooses a simulation's encoding as a server does that knows no site's rate. */
final class SimulatedEncoding {
  private static final String UNUSED_BROKER = "kafka.bootstrap-servers=localhost:9092";

  private SimulatedEncoding() {}

  /**
   * Returns the settings with the choice in place of {@code encoding.preset=auto}.
   *
   * @param shapes as {@link ModelOutline#parse} reads them
   */
  static List<String> resolve(
      List<String> settings, String shapes, int sites, Consumer<String> explanation)
      throws ConfigException, IOException {
    Map<String, String> given = FederationConfigLoader.given(null, settings);
    if (!AutoEncoding.isAsked(given)) {
      return settings;
    }
    AutoEncoding auto =
        AutoEncoding.choose(
            given,
            sites,
            ModelOutline.parse(shapes),
            OptionalDouble.empty(),
            SimulatedEncoding::load);
    explanation.accept(auto.explanation());
    return lines(auto.settings());
  }

  private static FederationConfig load(Map<String, String> settings) throws ConfigException {
    List<String> all = new ArrayList<>(lines(settings));
    all.add(UNUSED_BROKER);
    return FederationConfigLoader.load(null, all, warning -> {});
  }

  private static List<String> lines(Map<String, String> settings) {
    return settings.entrySet().stream().map(Object::toString).toList();
  }
}
