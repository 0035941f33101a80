// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Internal;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.ModelManifest;
import java.util.Locale;
import java.util.Optional;

/** The words of a {@link RingSum}. Plans name them in an extra, to which the masks are bound. */
@Internal
public enum MaskWords {
  WIDE,
  SCALED;

  private static final String KEY = PlanExtras.PREFIX + "ring-words";

  /** Empty for a plan whose masks are modulo primes. */
  public static Optional<MaskWords> of(TrainingSettings training) {
    return Optional.ofNullable(training.extra().get(KEY))
        .map(word -> valueOf(word.toUpperCase(Locale.ROOT)));
  }

  public TrainingSettings addTo(TrainingSettings training) {
    return training.withExtra(KEY, name().toLowerCase(Locale.ROOT));
  }

  /** Asks for wide words wherever they apply, unless the configuration has chosen scaled ones. */
  public static TrainingSettings declare(
      TrainingSettings training, Protection protection, ModelManifest manifest) {
    boolean applies =
        protection.masksBetweenSites()
            && protection.masksWideParameters()
            && manifest.segments().stream().anyMatch(RingSum::suits);
    return applies && of(training).isEmpty() ? WIDE.addTo(training) : training;
  }
}
