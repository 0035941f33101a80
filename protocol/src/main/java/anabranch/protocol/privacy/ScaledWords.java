// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Internal;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.PlanExtras;
import java.util.Base64;

/** Chooses the step of each segment's 16-bit words from the peak of its previous sum. */
@Internal
public final class ScaledWords {

  /** The step grows with the cohort, and is then about 0.4% of the peak. */
  public static final int MAX_SITES = 32;

  private static final String KEY = PlanExtras.PREFIX + "ring-steps";

  /** Each site's equal part of the range holds so many times the previous peak. */
  private static final int HEADROOM_PER_SITE = 4;

  private static final long MAX_PEAK = 1L << 53;

  private ScaledWords() {}

  /**
   * Adds the steps to an announcement's plan.
   *
   * @param peaks by segment; 0 asks for wide words
   */
  public static Announcement addTo(Announcement open, long[] peaks) {
    byte[] codes = new byte[peaks.length];
    for (int segment = 0; segment < peaks.length; segment++) {
      codes[segment] = (byte) code(peaks[segment], open.plan().cohort().size());
    }
    return open.withPlanExtra(KEY, Base64.getEncoder().encodeToString(codes));
  }

  /** The lowest code whose step leaves the headroom, or 0 without a peak. */
  static int code(long peak, int sites) {
    if (peak <= 0) {
      return 0;
    }
    long range = Math.min(peak, MAX_PEAK) * HEADROOM_PER_SITE * Math.min(sites, MAX_SITES);
    int code = 1;
    while (step(code) * Short.MAX_VALUE < range) {
      code++;
    }
    return code;
  }

  /** In wide units. A code has an exponent and two bits of a mantissa. */
  static long step(int code) {
    return (4L + code % 4) << code / 4 >> 2;
  }
}
