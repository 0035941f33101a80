// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.util.List;

/**
 * Converts between the deprecated and the current data types without copying samples, so that a
 * program can be ported one part at a time.
 *
 * @deprecated Needed only while a program uses the deprecated types.
 */
@Deprecated
public final class DataAdapters {

  private DataAdapters() {}

  public static anabranch.training.data.Dataset current(Dataset data) {
    return data instanceof Former former ? former.data() : new Current(data);
  }

  public static anabranch.training.data.LocalData current(LocalData data) {
    return new anabranch.training.data.LocalData(current(data.train()), current(data.heldOut()));
  }

  public static anabranch.training.data.FederatedDataset current(FederatedDataset data) {
    FederatedDataset.Defaults defaults = data.defaults();
    return new anabranch.training.data.FederatedDataset(
        data.name(),
        current(data.train()),
        current(data.test()),
        new anabranch.training.data.FederatedDataset.Defaults(
            defaults.clients(),
            defaults.cohort(),
            defaults.rounds(),
            anabranch.training.data.Partition.parse(defaults.partition().toString()),
            defaults.architecture(),
            defaults.architectureSettings(),
            defaults.training()));
  }

  public static Dataset former(anabranch.training.data.Dataset data) {
    return data instanceof Current current ? current.data() : new Former(data);
  }

  static FederatedDataset.Defaults former(
      anabranch.training.data.FederatedDataset.Defaults defaults) {
    return new FederatedDataset.Defaults(
        defaults.clients(),
        defaults.cohort(),
        defaults.rounds(),
        former(defaults.partition()),
        defaults.architecture(),
        defaults.architectureSettings(),
        defaults.training());
  }

  static Partition former(anabranch.training.data.Partition partition) {
    if (partition instanceof anabranch.training.data.ShardPartition shard) {
      return new ShardPartition(shard.shards());
    }
    if (partition instanceof anabranch.training.data.DirichletPartition dirichlet) {
      return new DirichletPartition(dirichlet.alpha());
    }
    if (partition instanceof anabranch.training.data.NaturalPartition) {
      return new NaturalPartition();
    }
    if (partition instanceof anabranch.training.data.IidPartition) {
      return new IidPartition();
    }
    throw new IllegalArgumentException(partition + " requires anabranch.training.data.Partition");
  }

  private record Current(Dataset data) implements anabranch.training.data.Dataset {

    @Override
    public int size() {
      return data.size();
    }

    @Override
    public List<Integer> shape() {
      return data.shape();
    }

    @Override
    public int classes() {
      return data.classes();
    }

    @Override
    public int groups() {
      return data.groups();
    }

    @Override
    public int label(int sample) {
      return data.label(sample);
    }

    @Override
    public int group(int sample) {
      return data.group(sample);
    }

    @Override
    public void copyFeatures(int sample, float[] target, int offset) {
      data.copyFeatures(sample, target, offset);
    }
  }

  private record Former(anabranch.training.data.Dataset data) implements Dataset {

    @Override
    public int size() {
      return data.size();
    }

    @Override
    public List<Integer> shape() {
      return data.shape();
    }

    @Override
    public int classes() {
      return data.classes();
    }

    @Override
    public int groups() {
      return data.groups();
    }

    @Override
    public int label(int sample) {
      return data.label(sample);
    }

    @Override
    public int group(int sample) {
      return data.group(sample);
    }

    @Override
    public void copyFeatures(int sample, float[] target, int offset) {
      data.copyFeatures(sample, target, offset);
    }
  }
}
