// SPDX-License-Identifier: Apache-2.0
package anabranch.client.train.torch;

import ai.djl.nn.SequentialBlock;
import anabranch.client.model.ModelDefinition;
import java.util.List;
import java.util.stream.Stream;

/**
 * A model made from a DJL block.
 *
 * @deprecated Use {@link anabranch.training.torch.DjlModel}.
 */
@Deprecated
public record DjlModel(ModelDefinition definition) {

  public static Builder builder(String name, SequentialBlock network) {
    return new Builder(anabranch.training.torch.DjlModel.builder(name, network));
  }

  static ModelDefinition[] definitions(DjlModel... models) {
    return Stream.of(models).map(DjlModel::definition).toArray(ModelDefinition[]::new);
  }

  static anabranch.training.model.ModelDefinition[] current(ModelDefinition... definitions) {
    return Stream.of(definitions)
        .map(ModelDefinition::current)
        .toArray(anabranch.training.model.ModelDefinition[]::new);
  }

  /** Declares the input and the cuts of a network. */
  public static final class Builder {

    private final anabranch.training.torch.DjlModel.Builder current;

    private Builder(anabranch.training.torch.DjlModel.Builder current) {
      this.current = current;
    }

    public Builder samples(List<Integer> shape, int classes) {
      current.samples(shape, classes);
      return this;
    }

    public Builder cuts(Integer... children) {
      current.cuts(children);
      return this;
    }

    public Builder output(int children) {
      current.output(children);
      return this;
    }

    public Builder tail(int children) {
      current.tail(children);
      return this;
    }

    public Builder projection(Integer... sizes) {
      current.projection(sizes);
      return this;
    }

    public DjlModel build() {
      return new DjlModel(new ModelDefinition(current.build().definition()));
    }
  }
}
