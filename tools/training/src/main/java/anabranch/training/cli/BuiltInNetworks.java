// SPDX-License-Identifier: Apache-2.0
package anabranch.training.cli;

import anabranch.cli.extension.BuiltInModel;
import anabranch.cli.extension.ModelProvider;
import anabranch.cli.extension.ModelRequest;
import anabranch.protocol.model.ModelManifest;
import anabranch.training.data.DatasetCatalog;
import anabranch.training.memory.SpanCosts;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelChoice;
import anabranch.training.model.ModelDefinition;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/** Resolves {@code --model}, {@code --model-setting} and {@code --dataset} to a network. */
public final class BuiltInNetworks implements ModelProvider {

  private static final String DEFAULT = "conv-small";
  private static final String CUT_DEFAULT = "resnet";

  @Override
  public BuiltInModel define(ModelRequest request) throws IOException {
    return new Network(define(request, DEFAULT));
  }

  /**
   * Defines a network for a command that divides it into stages. The default network can be cut.
   *
   * @throws IllegalArgumentException if the network is unknown or does not fit the dataset
   */
  public static ModelDefinition defineToCut(ModelRequest request) throws IOException {
    return define(request, CUT_DEFAULT);
  }

  private static ModelDefinition define(ModelRequest request, String defaultName)
      throws IOException {
    if (request.dataset() == null) {
      String name = request.name() == null ? defaultName : request.name();
      return Architecture.named(name).define(request.settings());
    }
    return ModelChoice.of(
        DatasetCatalog.named(request.dataset()).open(Optional.empty()),
        request.name(),
        request.settings());
  }

  private record Network(ModelDefinition definition) implements BuiltInModel {

    @Override
    public ModelManifest manifest(int ring) {
      return definition.manifest(ring);
    }

    @Override
    public ModelManifest manifestWithCosts(int ring) {
      return SpanCosts.manifest(definition, ring);
    }

    @Override
    public List<float[]> initialWeights(long seed) {
      return definition.initialWeights(seed);
    }
  }
}
