// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/** When float32 updates and versions are compressed without loss. */
@Internal
public enum Lossless {
  /** Where a client has measured a slow network link. */
  AUTO,
  ALWAYS,
  NEVER;

  /** The metric in which a client reports slow downloads, in bytes per second. */
  public static final String DOWNLOAD_RATE = PlanExtras.PREFIX + "download-rate";

  /** The metric in which a client reports the rate of its uploads, whether slow or fast. */
  public static final String UPLOAD_RATE = PlanExtras.PREFIX + "upload-rate";

  /** The metric in which a client reports how long a quota held its previous upload back. */
  public static final String THROTTLED_SECONDS = PlanExtras.PREFIX + "throttled-seconds";

  /** These describe a client's link and not its training, so reports do not average them. */
  public static final List<String> LINK_METRICS =
      List.of(DOWNLOAD_RATE, UPLOAD_RATE, THROTTLED_SECONDS);

  private static final String KEY = PlanExtras.PREFIX + "lossless";

  /** Empty if a plan does not say that its job reads packed values. */
  public static Optional<Lossless> of(TrainingSettings training) {
    return Stream.of(values())
        .filter(mode -> mode.word().equals(training.extra().get(KEY)))
        .findFirst();
  }

  /** The size of a protected update must not depend on its values. */
  public static boolean isRequiredBy(Plan plan) {
    return of(plan.training()).orElse(NEVER) == ALWAYS
        && plan.protectionOrPlain().kind() == Protection.Kind.PLAIN
        && plan.training().noise() == null;
  }

  public TrainingSettings addTo(TrainingSettings training) {
    return training.withExtra(KEY, word());
  }

  private String word() {
    return name().toLowerCase(Locale.ROOT);
  }
}
