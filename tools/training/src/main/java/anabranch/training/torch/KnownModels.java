// SPDX-License-Identifier: Apache-2.0
package anabranch.training.torch;

import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Tensor;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import anabranch.training.model.TensorDefinition;
import java.util.Arrays;
import java.util.List;

/**
 * The networks that can be computed: those that are shipped, and a user's own.
 *
 * @param own are asked first
 */
record KnownModels(List<ModelDefinition> own) {

  static KnownModels with(DjlModel... own) {
    return new KnownModels(Arrays.stream(own).map(DjlModel::definition).toList());
  }

  /**
   * @throws IllegalArgumentException if the architecture is not known here, or the manifest's
   *     tensors are not those of the architecture
   */
  ModelDefinition definition(ModelManifest manifest) {
    ModelDefinition definition =
        own.stream()
            .filter(model -> model.architecture().equals(manifest.architecture()))
            .findFirst()
            .orElseGet(
                () -> Architecture.named(manifest.architecture()).define(manifest.settings()));
    requireSameTensors(manifest, definition);
    return definition;
  }

  private static void requireSameTensors(ModelManifest manifest, ModelDefinition definition) {
    List<Tensor> declared =
        manifest.blocks().stream().flatMap(block -> block.tensors().stream()).toList();
    List<TensorDefinition> expected =
        definition.blocks().stream().flatMap(block -> block.tensors().stream()).toList();
    for (int i = 0; i < Math.max(declared.size(), expected.size()); i++) {
      String found = i < declared.size() ? words(declared.get(i)) : "nothing";
      String wanted = i < expected.size() ? words(expected.get(i)) : "nothing";
      if (!found.equals(wanted)) {
        throw new IllegalArgumentException(
            "the federation's model does not match this release's %s: it has %s, expected %s"
                .formatted(manifest.architecture(), found, wanted));
      }
    }
  }

  private static String words(Tensor tensor) {
    return "tensor '%s' of shape %s".formatted(tensor.name(), tensor.shape());
  }

  private static String words(TensorDefinition tensor) {
    return "tensor '%s' of shape %s".formatted(tensor.name(), tensor.shape());
  }
}
