// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.util.List;

/**
 * A place of an experiment's table. Cells of one scenario and seed are paired: they have the same
 * split, initial weights, cohorts and order of batches, and differ in the method alone.
 *
 * @param method its name in the table
 * @param scenario what methods are compared under, such as the notation of the split
 * @param seed of everything that is drawn
 */
public record Cell(String method, String scenario, long seed) {

  /** What is chosen is chosen on these, and no claim rests on them. */
  public static final List<Long> TUNING_SEEDS = List.of(101L, 102L);

  /** Seeds of a method on which a claim rests. */
  public static final List<Long> CLAIM_SEEDS = List.of(1L, 2L, 3L, 4L, 5L);

  /** Whether the run is one from which settings are chosen. */
  public boolean tunes() {
    return TUNING_SEEDS.contains(seed);
  }
}
