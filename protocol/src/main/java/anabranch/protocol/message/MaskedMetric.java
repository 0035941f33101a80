// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;

/**
 * One metric of {@link MaskedMetrics}.
 *
 * @param weight by which its value was multiplied; 0 if the site sends the value openly instead, or
 *     {@link #HIDDEN_WEIGHT}
 * @param content with unmasking servers, the masked words. Between sites, the tokens and shares for
 *     the site's neighbors
 */
@Internal
public record MaskedMetric(String name, long weight, Bytes content) {
  /** Stands for a weight that is masked together with the value. */
  public static final long HIDDEN_WEIGHT = -1;

  /** Whether the value is part of the masked sum. */
  public boolean hasValue() {
    return weight != 0;
  }
}
