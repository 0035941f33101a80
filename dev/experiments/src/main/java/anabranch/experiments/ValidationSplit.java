// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import anabranch.training.data.Dataset;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.IidPartition;
import anabranch.training.data.LocalData;
import anabranch.training.data.Partition;
import java.util.List;
import java.util.stream.IntStream;

/**
 * What of a data set a run trains on, and on what it is measured: with a share of the training
 * samples on the others of them, so that nothing is chosen by the test samples.
 *
 * @param trained samples that are divided among clients
 * @param measured samples on which accuracy is measured
 */
public record ValidationSplit(Dataset trained, Dataset measured) {

  /**
   * @param share of the training samples, 1 for all and the test samples beside them
   * @param seed of the draw
   */
  public static ValidationSplit of(FederatedDataset data, double share, long seed) {
    if (share == 1) {
      return new ValidationSplit(data.train(), data.test());
    }
    int parts = (int) Math.round(1 / share);
    List<int[]> divided = new IidPartition().divide(data.train(), parts, seed);
    int[] others = divided.stream().skip(1).flatMapToInt(IntStream::of).toArray();
    int count = Math.min(others.length, data.test().size());
    // A part keeps the order of the data, so its first samples would lack the last classes.
    // Shuffled data takes the first ones, on which the published tuning runs were scored.
    long range = isSortedByLabel(data.train()) ? others.length : count;
    int[] measured =
        IntStream.range(0, count).map(i -> others[(int) (i * range / count)]).toArray();
    return new ValidationSplit(data.train().subset(divided.get(0)), data.train().subset(measured));
  }

  private static boolean isSortedByLabel(Dataset data) {
    return IntStream.range(1, data.size()).allMatch(i -> data.label(i - 1) <= data.label(i));
  }

  /**
   * Divides what is trained on.
   *
   * @param partition notation of the split
   * @param seed of the split
   * @return the samples of each client
   */
  public List<LocalData> shares(String partition, int clients, long seed) {
    return Partition.parse(partition).divide(trained, clients, seed).stream()
        .map(share -> LocalData.withoutHeldOut(trained.subset(share)))
        .toList();
  }
}
