// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.job.encoding.EncodingPresets;
import anabranch.protocol.Internal;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Protection;
import anabranch.protocol.model.ModelOutline;
import anabranch.udf.round.CompressionChoice;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * Replaces {@code encoding.preset: auto} with ordinary keys before a run is stored. No job sees the
 * word, so nothing can switch while the run goes on.
 *
 * @param settings all of the run, with the chosen keys
 * @param explanation what was chosen, and why
 */
@Internal
public record AutoEncoding(Map<String, String> settings, String explanation) {

  private static final String UPLINK = EncodingKeys.ENCODING_PRESET.path();
  private static final String DOWNLINK = DownlinkKeys.DOWNLINK_PRESET.path();
  private static final String FLOAT32 = EncodingSettings.DENSE_F32.preset();
  private static final String INT16 = EncodingPresets.DENSE_I16;

  /** As a downlink it needs about 2.5 bits per value, which is less than the grid's upload. */
  private static final String BOUNDED = "bounded-error(0.25)";

  /** Returns a run's configuration, or throws if it cannot have these settings. */
  public interface Loader {
    FederationConfig load(Map<String, String> settings) throws ConfigException, IOException;
  }

  public static boolean isAsked(Map<String, String> settings) {
    return CompressionChoice.AUTO.equalsIgnoreCase(settings.getOrDefault(UPLINK, "").strip());
  }

  /** The settings as they are until the choice is made. */
  public static Map<String, String> withoutAuto(Map<String, String> settings) {
    Map<String, String> rest = new TreeMap<>(settings);
    if (isAsked(settings)) {
      rest.remove(UPLINK);
    }
    return rest;
  }

  /**
   * @param rate of the slowest site, in bytes per second; empty if it is unknown
   */
  public static AutoEncoding choose(
      Map<String, String> settings,
      int sites,
      ModelOutline model,
      OptionalDouble rate,
      Loader loader)
      throws ConfigException, IOException {
    Map<String, String> stated = withoutAuto(settings);
    FederationConfig config = loader.load(stated);
    if (!config.encoding().equals(EncodingSettings.DENSE_F32)) {
      return new AutoEncoding(stated, "auto chose nothing, because other keys set the encoding");
    }
    CompressionChoice choice = CompressionChoice.of(config.policy(), sites, model, rate);
    String reason = choice.reason();
    for (Map<String, String> chosen : candidates(choice.level(), config.privacy().kind())) {
      Map<String, String> added = new TreeMap<>(chosen);
      added.keySet().removeAll(stated.keySet());
      Map<String, String> all = new TreeMap<>(stated);
      all.putAll(added);
      try {
        loader.load(all);
        return new AutoEncoding(
            all, "auto chose %s, because %s".formatted(describe(added), reason));
      } catch (ConfigException e) {
        reason = "the run's other settings rule out more compression";
      }
    }
    return new AutoEncoding(stated, "auto chose nothing, because " + reason);
  }

  /** The best one for the level comes first. */
  private static List<Map<String, String>> candidates(
      CompressionChoice.Level level, Protection.Kind kind) {
    boolean isMasked = kind == Protection.Kind.MASKED;
    List<Map<String, String>> all =
        List.of(
            Map.of(UPLINK, isMasked ? SharedLowRank.GRID_NAME : BOUNDED, DOWNLINK, BOUNDED),
            // Scaled masked words would lose the changes that outgrow the last round's range.
            Map.of(UPLINK, isMasked ? FLOAT32 : INT16, DOWNLINK, INT16),
            Map.of(UPLINK, FLOAT32, DOWNLINK, INT16),
            Map.of(UPLINK, FLOAT32));
    return switch (level) {
      case FEW_BITS -> all;
      case INT16 -> all.subList(1, all.size());
      case FLOAT32 -> all.subList(all.size() - 1, all.size());
    };
  }

  private static String describe(Map<String, String> keys) {
    return keys.entrySet().stream()
        .map(key -> key.getKey() + "=" + key.getValue())
        .collect(Collectors.joining(" and "));
  }
}
