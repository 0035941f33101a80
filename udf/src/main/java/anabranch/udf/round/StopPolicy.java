// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import java.io.Serializable;
import java.time.Duration;
import java.util.Locale;

/**
 * When a run ends before its limit of rounds.
 *
 * @param after time since its first round began; null for any
 * @param metric that clients measure of the version that they get, by which the best is kept; null
 *     for none
 * @param target of that metric; null for none
 * @param patience versions after the best; 0 for any
 */
public record StopPolicy(Duration after, String metric, Double target, long patience)
    implements Serializable {

  public static final StopPolicy NONE = new StopPolicy(null, null, null, 0);

  /** A value of the metric so that more is better. */
  double merit(double value) {
    return metric.toLowerCase(Locale.ROOT).contains("loss") ? -value : value;
  }
}
