// SPDX-License-Identifier: Apache-2.0
package anabranch.training.cli;

import anabranch.client.protection.PrivacyFloor;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Protection;
import java.nio.file.Path;
import picocli.CommandLine.Option;

/** The least protection that a client accepts; what is not said is as in its own configuration. */
final class FloorOptions {

  @Option(
      names = "--protection",
      paramLabel = "KIND",
      description =
          "Minimum protection: sealed, masked or encrypted. Rounds with less are skipped.")
  private Protection.Kind kind;

  @Option(
      names = "--job-key",
      paramLabel = "KEY",
      description = "Encrypt updates only to this public key of the job.")
  private String jobKey;

  @Option(
      names = "--openers",
      paramLabel = "FINGERPRINT",
      description = "Use only these unmasking servers, as printed by 'keys openers'.")
  private String openers;

  @Option(
      names = "--allow-signs",
      description =
          "With --protection masked, also accept the top-binary encoding, whose sum shows the"
              + " sign at each position that only one site chose.")
  private boolean allowSigns;

  @Option(
      names = "--model-key",
      paramLabel = "FILE",
      description = "Model key of an encrypted federation.")
  private Path modelKey;

  @Option(
      names = "--noise",
      paramLabel = "BY",
      description =
          "Required differential privacy noise: job, clients or training. Rounds without it"
              + " are skipped.")
  private Noise.By noise;

  @Option(
      names = "--epsilon",
      description = "This client's privacy budget, tracked in its state directory.")
  private Double epsilon;

  @Option(names = "--delta", description = "Delta for --epsilon (default: noise.delta, or 1e-5).")
  private Double delta;

  /**
   * @throws IllegalArgumentException if they contradict each other
   */
  PrivacyFloor floor(FederationConfig config) {
    PrivacyFloor known =
        PrivacyFloor.of(config.privacy().protection(), config.training().noise(), modelKey);
    return new PrivacyFloor(
            or(kind, known.kind()),
            or(jobKey, known.jobKey()),
            or(openers, known.openers()),
            modelKey,
            or(noise, known.noise()),
            or(epsilon, known.epsilon()),
            or(delta, known.delta() > 0 ? known.delta() : 1e-5),
            allowSigns)
        .allowing(config.encoding());
  }

  private static <T> T or(T given, T otherwise) {
    return given == null ? otherwise : given;
  }
}
