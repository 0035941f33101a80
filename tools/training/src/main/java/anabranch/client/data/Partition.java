// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.util.List;
import java.util.regex.Pattern;

/**
 * Divides a dataset among clients.
 *
 * @deprecated Use {@link anabranch.training.data.Partition}.
 */
@Deprecated
public sealed interface Partition
    permits IidPartition, ShardPartition, DirichletPartition, NaturalPartition {

  String NOTATIONS = anabranch.training.data.Partition.NOTATIONS;
  Pattern NOTATION = anabranch.training.data.Partition.NOTATION;

  List<int[]> divide(Dataset data, int clients, long seed);

  static Partition parse(String text) {
    return DataAdapters.former(anabranch.training.data.Partition.parse(text));
  }

  static void checkClients(Dataset data, int clients) {
    anabranch.training.data.Partition.checkClients(DataAdapters.current(data), clients);
  }
}
