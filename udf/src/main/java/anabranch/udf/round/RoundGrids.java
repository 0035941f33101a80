// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.BlockGrid;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.Block;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Tensor;
import anabranch.protocol.privacy.Masks;
import anabranch.udf.aggregation.Bands;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.aggregation.GridMode;
import anabranch.udf.round.feature.ProtectedRanges;
import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.function.ToIntFunction;

/** Chooses the fixed-point grids on which a round's updates are summed. */
final class RoundGrids implements StateSection {
  /** Puts steps from about 2e-7 to 4 in band 0, so that ordinary training needs no further sums. */
  private static final int ADAPTIVE_EXPONENT = 2;

  /** State without this section is from a release with a fixed grid, and keeps its results. */
  private boolean inheritedFixed = true;

  /** The job starts without state, so it has no earlier grid to keep. */
  void startFresh() {
    inheritedFixed = false;
  }

  /** Whether the grid is fixed only because the federation began with an earlier release. */
  boolean keepsEarlierGrid(FederationPolicy policy) {
    return inheritedFixed && policy.aggregation().grid() == GridMode.AUTO && canAdapt(policy);
  }

  /** Protection sets its own grid, and finer bands would escape the job's noise. */
  private static boolean canAdapt(FederationPolicy policy) {
    Noise noise = policy.training().noise();
    return policy.privacy().protection().bits() == 0
        && !policy.privacy().kind().hides()
        && (noise == null || noise.by() != Noise.By.JOB);
  }

  private boolean isAdaptive(FederationPolicy policy) {
    return canAdapt(policy)
        && policy.aggregation().grid() != GridMode.FIXED
        && !keepsEarlierGrid(policy);
  }

  /** Adds what the plan has to say about the grid. */
  TrainingSettings declare(TrainingSettings training, FederationPolicy policy, int contributions) {
    return isAdaptive(policy)
        ? PlanExtras.withAdaptiveGrid(training, FixedPointGrid.productBits(contributions))
        : training;
  }

  Bands bands(FederationPolicy policy, int contributions) {
    return new Bands(FixedPointGrid.productBits(contributions), isAdaptive(policy));
  }

  BlockGrid of(
      Block block,
      FederationPolicy policy,
      long maxWeight,
      int contributions,
      ProtectedRanges ranges) {
    int fixed =
        ranges.masksWideBuffers()
            ? policy.bounds().gridExponent(Role.PARAMETER)
            : largest(block, policy.bounds()::gridExponent);
    int bits = policy.privacy().protection().bits();
    FixedPointGrid grid =
        bits == 0
            ? FixedPointGrid.of(
                isAdaptive(policy) ? ADAPTIVE_EXPONENT : fixed, maxWeight, contributions)
            : FixedPointGrid.bounded(fixed, maxWeight, new Masks(bits).bound(contributions));
    int bound =
        policy.privacy().kind().hides() ? fixed : largest(block, policy.bounds()::maxExponent);
    boolean isWide = policy.privacy().protection().masksWideParameters();
    return new BlockGrid(
        block.index(), isWide ? policy.bounds().parameters() : bound, grid.unitExponent());
  }

  private static int largest(Block block, ToIntFunction<Role> exponent) {
    return block.tensors().stream()
        .map(Tensor::role)
        .filter(Role::travels)
        .mapToInt(exponent)
        .max()
        .orElseThrow();
  }

  @Override
  public String name() {
    return "grid";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeBoolean(inheritedFixed);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    inheritedFixed = in.readBoolean();
  }
}
