// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.Noise;
import anabranch.protocol.message.PrivacyClaim;
import anabranch.udf.privacy.PrivacyCaveat;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The conditions under which a federation has spent its privacy budget. A caveat outlasts the
 * setting that caused it, because what was published stays public.
 */
final class PrivacyHistory {
  /** Who has added noise so far. */
  final Set<Noise.By> sources = EnumSet.noneOf(Noise.By.class);

  /** Caveats of the rounds so far. */
  final Set<PrivacyCaveat> caveats = EnumSet.noneOf(PrivacyCaveat.class);

  /** Caveats of the current configuration, which become permanent with its first round. */
  private Set<PrivacyCaveat> configured = Set.of();

  void connect(FeatureSettings policy) {
    configured = EnumSet.noneOf(PrivacyCaveat.class);
    configured.addAll(policy.caveats());
    Noise noise = policy.training().noise();
    if (noise != null
        && sources.stream().anyMatch(by -> (by != Noise.By.TRAINING) != noise.protectsClients())) {
      configured.add(PrivacyCaveat.MIXED_UNITS);
    }
  }

  void roundOpened(Noise noise) {
    sources.add(noise.by());
    caveats.addAll(configured);
  }

  /** Why no ε holds; empty if one does. */
  String withdrawal() {
    return all().stream()
        .filter(PrivacyCaveat::withdraws)
        .map(PrivacyCaveat::reason)
        .collect(Collectors.joining("; "));
  }

  PrivacyClaim claim(Double epsilon, double delta) {
    List<String> reasons = all().stream().map(PrivacyCaveat::reason).toList();
    String holds = reasons.isEmpty() ? PrivacyClaim.ENFORCED : PrivacyClaim.SELF_DECLARED;
    return new PrivacyClaim(
        withdrawal().isEmpty() ? holds : PrivacyClaim.WITHDRAWN, epsilon, delta, reasons);
  }

  private Set<PrivacyCaveat> all() {
    Set<PrivacyCaveat> all = EnumSet.noneOf(PrivacyCaveat.class);
    all.addAll(caveats);
    all.addAll(configured);
    return all;
  }
}
