// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.SparseSum;
import java.util.ArrayList;
import java.util.List;

/** Warns of protected presets that do less than their names suggest. */
final class PresetWarnings {

  /** Half of what {@code masked-top-k} sends. A hundredth cost ten points of accuracy. */
  private static final double SMALL_COMMON_SHARE = 0.04;

  private PresetWarnings() {}

  static List<String> of(FederationConfig config) {
    List<String> warnings = new ArrayList<>();
    String preset = config.publicSettings().get(PrivacyKeys.PRESET.path());
    if ("safer".equals(preset)) {
      warnings.add(
          "privacy.preset: safer masks a random tenth of each update, and is not the published SAFER. For that, use safer-top-binary");
    }
    if ("fedopt-asad".equals(preset)) {
      warnings.add(
          "privacy.preset: fedopt-asad masks a random tenth of each noised update, and is not the published FedOpt. For that, use fedopt-encrypted");
    }
    if (isMaskedTopK(config)
        && config.encoding().sparsification().fraction() < SMALL_COMMON_SHARE) {
      warnings.add(
          "encoding.fraction: under masks all clients send the same elements, so a share this small can cost much accuracy, while the votes keep their size. Use privacy.preset masked-top-k with its own fraction");
    }
    if (Lossless.of(config.training()).orElse(null) == Lossless.ALWAYS
        && (config.privacy().kind() != Protection.Kind.PLAIN
            || config.training().noise() != null)) {
      warnings.add(
          "encoding.lossless: protected updates and encrypted versions are never compressed, because their size must not depend on their values");
    }
    return warnings;
  }

  static boolean isMaskedTopK(FederationConfig config) {
    return config.privacy().kind() == Protection.Kind.MASKED
        && SparseSum.modeOf(config.encoding(), "").orElse(null) == SparseSum.Mode.VOTED;
  }
}
