// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.util.List;

/**
 * Gives each client shards of the samples sorted by class.
 *
 * @deprecated Use {@link anabranch.training.data.ShardPartition}.
 */
@Deprecated
public record ShardPartition(int shards) implements Partition {

  public ShardPartition {
    // Checks the argument.
    new anabranch.training.data.ShardPartition(shards);
  }

  @Override
  public List<int[]> divide(Dataset data, int clients, long seed) {
    return new anabranch.training.data.ShardPartition(shards)
        .divide(DataAdapters.current(data), clients, seed);
  }

  @Override
  public String toString() {
    return new anabranch.training.data.ShardPartition(shards).toString();
  }
}
