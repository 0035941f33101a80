// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.privacy.SparseSum;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/**
 * The least that a client accepts, whatever a plan says. Keys that come over Kafka alone protect
 * from nobody who can write there.
 *
 * @param kind of protection
 * @param jobKey public, in hexadecimal, the only one that it seals to; null for any
 * @param openers fingerprint of the only ones that it masks for; null for any
 * @param modelKey file with the key of an encrypted federation; else null
 * @param noise who has to add noise; null if nobody has to
 * @param epsilon that it spends at most, by its own count; 0 for no limit. See {@link #caveats} for
 *     what it rests on
 * @param delta δ of that ε
 * @param allowSigns whether a masked floor accepts SAFER's coding, whose sum shows single signs
 */
public record PrivacyFloor(
    Protection.Kind kind,
    String jobKey,
    String openers,
    Path modelKey,
    Noise.By noise,
    double epsilon,
    double delta,
    boolean allowSigns) {

  /** Does what plans ask for. */
  public static final PrivacyFloor NONE = of(Protection.PLAIN, null, null);

  public PrivacyFloor {
    if (!(epsilon >= 0 && delta >= 0 && delta < 1)
        || epsilon > 0 && (noise == null || delta == 0)) {
      throw new IllegalArgumentException(
          "a privacy budget requires an ε above 0, a δ between 0 and 1, and a noise mode");
    }
    if (jobKey != null && !kind.seals() || openers != null && kind != Protection.Kind.MASKED) {
      throw new IllegalArgumentException(
          "a job key requires protection sealed or masked, and unmasking servers require"
              + " masked; it is "
              + kind.keyword());
    }
  }

  /** A floor that does not allow signs. */
  public PrivacyFloor(
      Protection.Kind kind,
      String jobKey,
      String openers,
      Path modelKey,
      Noise.By noise,
      double epsilon,
      double delta) {
    this(kind, jobKey, openers, modelKey, noise, epsilon, delta, false);
  }

  /** This floor, which also allows signs if the client's own configuration has that encoding. */
  public PrivacyFloor allowing(EncodingSettings encoding) {
    boolean signs = SparseSum.modeOf(encoding, "").orElse(null) == SparseSum.Mode.SIGNS;
    return new PrivacyFloor(
        kind, jobKey, openers, modelKey, noise, epsilon, delta, allowSigns || signs);
  }

  /**
   * No less than a configuration says that the client has seen itself.
   *
   * @param noise null for none
   */
  public static PrivacyFloor of(Protection protection, Noise noise, Path modelKey) {
    return new PrivacyFloor(
        protection.kind(),
        protection.kind().seals() ? protection.jobKey() : null,
        protection.openers() == null ? null : protection.openers().fingerprint(),
        modelKey,
        noise == null ? null : noise.by(),
        noise == null ? 0 : noise.epsilon(),
        noise == null ? 0 : noise.delta());
  }

  /** What this floor does not guarantee, as sentences for the site's operator. */
  public List<String> caveats() {
    List<String> caveats = new ArrayList<>(unpinnedKeys().stream().toList());
    if (epsilon > 0) {
      caveats.add("ε = %s is %s".formatted(epsilon, basis()));
    }
    if (kind == Protection.Kind.MASKED) {
      caveats.add(
          "masks hide a tensor only among the sites that train it: if only this site does, the"
              + " sum shows its whole change, unless sites add noise");
      caveats.add(
          "in a sparse round, a position that no site or every site votes for shows this site's"
              + " vote, and a sum of equal signs from all sites shows its sign");
    }
    return caveats;
  }

  /** The warning for a protection whose keys are taken from the plan, if this is one. */
  Optional<String> unpinnedKeys() {
    List<String> missing = new ArrayList<>();
    if (kind.seals() && jobKey == null) {
      missing.add("--job-key");
    }
    if (kind == Protection.Kind.MASKED && openers == null) {
      missing.add("--openers");
    }
    return missing.isEmpty()
        ? Optional.empty()
        : Optional.of(
            ("protection %s is not guaranteed: anyone who can write plans can"
                    + " substitute their own keys. Pin the keys with %s")
                .formatted(kind.keyword(), String.join(" and ", missing)));
  }

  /** What the ε rests on; it has a meaning only with noise. */
  String basis() {
    return switch (noise) {
      case JOB -> "declared by the job: this client cannot verify the job's noise";
      case CLIENTS ->
          openers == null
              ? "self-declared: this client adds the noise and keeps the count"
              : "self-declared: with noise.honest above 1 it also relies on other sites' noise";
      case TRAINING ->
          "self-declared: it relies on the trainer to clip gradients and add the noise";
    };
  }

  /**
   * @throws Refused if the plan protects less
   */
  void require(Plan plan) {
    Protection asked = plan.protectionOrPlain();
    Noise added = plan.training().noise();
    Refused.unless(
        asked.kind().compareTo(kind) >= 0,
        "the plan asks for %s updates, but this client requires at least %s ones",
        asked.kind().keyword(),
        kind.keyword());
    Refused.unless(
        kind != Protection.Kind.MASKED
            || allowSigns
            || SparseSum.modeOf(plan).orElse(null) != SparseSum.Mode.SIGNS,
        "the plan's top-binary encoding shows the job single signs of an update, which this"
            + " client's privacy floor excludes: pass --allow-signs to accept that");
    Refused.unless(
        (modelKey != null) == (asked.kind() == Protection.Kind.ENCRYPTED),
        "the plan asks for %s updates, but this client has %s model key",
        asked.kind().keyword(),
        modelKey == null ? "no" : "a");
    Refused.unless(
        jobKey == null || jobKey.equalsIgnoreCase(asked.jobKey()),
        "the plan's job key differs from %s",
        jobKey);
    Refused.unless(
        openers == null
            || asked.openers() != null && openers.equalsIgnoreCase(asked.openers().fingerprint()),
        "the plan's unmasking servers differ from %s",
        openers);
    Refused.unless(
        noise == null || added != null && added.by() == noise,
        "the plan has no noise by %s",
        String.valueOf(noise).toLowerCase(Locale.ROOT));
  }
}
