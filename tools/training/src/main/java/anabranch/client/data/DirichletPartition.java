// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.util.List;

/**
 * Draws the class shares of each client from a Dirichlet distribution.
 *
 * @deprecated Use {@link anabranch.training.data.DirichletPartition}.
 */
@Deprecated
public record DirichletPartition(double alpha) implements Partition {

  public DirichletPartition {
    // Checks the argument.
    new anabranch.training.data.DirichletPartition(alpha);
  }

  @Override
  public List<int[]> divide(Dataset data, int clients, long seed) {
    return new anabranch.training.data.DirichletPartition(alpha)
        .divide(DataAdapters.current(data), clients, seed);
  }

  @Override
  public String toString() {
    return new anabranch.training.data.DirichletPartition(alpha).toString();
  }
}
