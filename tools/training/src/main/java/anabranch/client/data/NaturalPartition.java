// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.util.List;

/**
 * Gives each client whole natural groups.
 *
 * @deprecated Use {@link anabranch.training.data.NaturalPartition}.
 */
@Deprecated
public record NaturalPartition() implements Partition {

  @Override
  public List<int[]> divide(Dataset data, int clients, long seed) {
    return new anabranch.training.data.NaturalPartition()
        .divide(DataAdapters.current(data), clients, seed);
  }

  @Override
  public String toString() {
    return new anabranch.training.data.NaturalPartition().toString();
  }
}
