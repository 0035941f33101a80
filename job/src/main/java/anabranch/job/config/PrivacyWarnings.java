// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.SparseSum;
import anabranch.udf.privacy.PrivacyCaveat;
import anabranch.udf.round.FederationPolicy;
import anabranch.udf.stage.curriculum.AdaptiveCurriculum;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** Warns of accepted settings that weaken a privacy guarantee or have no effect under noise. */
final class PrivacyWarnings {
  private PrivacyWarnings() {}

  static List<String> of(FederationPolicy policy) {
    List<String> warnings = new ArrayList<>();
    if (policy.privacy().kind() == Protection.Kind.MASKED
        && SparseSum.modeOf(policy.encoding(), "").orElse(null) == SparseSum.Mode.SIGNS) {
      warnings.add(
          "encoding.preset: with top-binary, the masked sum shows the sign at each position that only one client chose. With privacy.preset masked-top-k, every value is a sum of all clients");
    }
    Noise noise = policy.training().noise();
    if (noise == null) {
      return warnings;
    }
    for (PrivacyCaveat caveat : PrivacyCaveat.of(policy)) {
      warnings.add(
          caveat.withdraws()
              ? "noise.by: epsilon is withdrawn, because %s. Remove that setting before the first round to keep the guarantee"
                  .formatted(caveat.reason())
              : "noise.by: epsilon is self-declared, because " + caveat.reason());
    }
    if (noise.by() == Noise.By.JOB) {
      warnings.add(
          "noise.by: epsilon covers the published model only. Round reports, gauges and the dashboard show clients' metrics without noise, so restrict them to operators");
      return warnings;
    }
    String unmeasured =
        "clients send no metrics with noise.by=" + noise.by().name().toLowerCase(Locale.ROOT);
    if (policy.round().stop().metric() != null) {
      warnings.add(
          ("stop.metric: this key, stop.target and stop.patience have no effect, because"
                  + " %s. End the run with round.limit or noise.epsilon")
              .formatted(unmeasured));
    }
    if (policy.curriculum() instanceof AdaptiveCurriculum) {
      warnings.add(
          "curriculum.kind: the curriculum cannot adapt, because %s. Set it to line"
              .formatted(unmeasured));
    }
    return warnings;
  }
}
