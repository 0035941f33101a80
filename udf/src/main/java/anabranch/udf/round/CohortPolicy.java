// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.udf.round.sampling.ClientSampling;
import java.io.Serializable;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.util.Collections;
import java.util.List;

/**
 * Whom a round draws.
 *
 * @param sampling who is drawn of those that are eligible
 * @param size complete updates that close a round, at least 1
 * @param overSelection clients drawn for each update that is wanted, at least 1
 * @param minAvailable clients that must have checked in before a round opens, all of them eligible
 *     for one stage at least
 * @param minSamples declared samples that make a client eligible
 * @param reserve clients that are to be there for each that a round wants, before others may rest;
 *     0 if nobody may
 * @param requiredMemoryBytes declared memory that makes a client eligible, one for all stages or
 *     one for each; a client that declares none counts as having enough
 */
public record CohortPolicy(
    ClientSampling sampling,
    int size,
    double overSelection,
    int minAvailable,
    long minSamples,
    int reserve,
    List<Long> requiredMemoryBytes)
    implements Serializable {

  public CohortPolicy {
    requiredMemoryBytes = List.copyOf(requiredMemoryBytes);
  }

  /** The memory that training takes in a stage, counted from 1. */
  public long requiredMemoryBytes(int stage) {
    return requiredMemoryBytes.get(requiredMemoryBytes.size() == 1 ? 0 : stage - 1);
  }

  /** The same where no training takes less than so many bytes. */
  CohortPolicy requiring(long leastBytes) {
    return new CohortPolicy(
        sampling,
        size,
        overSelection,
        minAvailable,
        minSamples,
        reserve,
        requiredMemoryBytes.stream().map(bytes -> Math.max(bytes, leastBytes)).toList());
  }

  /** The memory that the least demanding stage takes. */
  long leastRequiredMemoryBytes() {
    return Collections.min(requiredMemoryBytes);
  }

  /**
   * How long clients may be away that a round does not draw: so long that in the mean the reserve
   * is there, if as many come as go.
   *
   * @param eligible clients that are there
   * @param roundMillis that a round takes
   */
  long restMillis(int eligible, long roundMillis) {
    long wanted = (long) reserve * size;
    return reserve == 0 || eligible <= wanted ? 0 : roundMillis * eligible / wanted;
  }

  /** How many clients to draw out of so many eligible ones. */
  public int drawn(int eligible) {
    // In decimals: as doubles, 100 times 1.1 is a little more than 110.
    BigDecimal wanted = BigDecimal.valueOf(overSelection).multiply(BigDecimal.valueOf(size));
    return wanted.setScale(0, RoundingMode.CEILING).min(BigDecimal.valueOf(eligible)).intValue();
  }
}
