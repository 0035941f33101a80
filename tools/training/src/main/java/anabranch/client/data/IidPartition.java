// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.util.List;

/**
 * Gives each client the same number of random samples.
 *
 * @deprecated Use {@link anabranch.training.data.IidPartition}.
 */
@Deprecated
public record IidPartition() implements Partition {

  @Override
  public List<int[]> divide(Dataset data, int clients, long seed) {
    return new anabranch.training.data.IidPartition()
        .divide(DataAdapters.current(data), clients, seed);
  }

  @Override
  public String toString() {
    return new anabranch.training.data.IidPartition().toString();
  }
}
