// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import java.io.Serializable;
import java.time.Duration;

/**
 * When clients measure the model without training it.
 *
 * @param every so many versions, and the last; 0 for only when an operator asks
 * @param size clients that are asked at most, from 1 to {@value #MOST_CLIENTS}
 * @param deadline after which it ends without those who have not answered
 */
public record EvaluationPolicy(long every, int size, Duration deadline) implements Serializable {
  /** Their plan names them. */
  public static final int MOST_CLIENTS = CohortLimits.MOST_NAMED;

  boolean isRegular() {
    return every > 0;
  }
}
