// SPDX-License-Identifier: Apache-2.0
package anabranch.client.model;

import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The built-in networks.
 *
 * @deprecated Use {@link anabranch.training.model.Architecture}.
 */
@Deprecated
public enum Architecture {
  CONV_SMALL,
  MCMAHAN_CNN,
  MLP,
  RESNET,
  RESNET_18,
  RESNET_34,
  VIT_SMALL;

  private anabranch.training.model.Architecture current() {
    return anabranch.training.model.Architecture.valueOf(name());
  }

  public String label() {
    return current().label();
  }

  public static String labels() {
    return String.join(", ", Stream.of(values()).map(Architecture::label).toList());
  }

  public static Architecture named(String label) {
    return valueOf(anabranch.training.model.Architecture.named(label).name());
  }

  public ModelDefinition define(Map<String, String> settings) {
    return new ModelDefinition(current().define(settings));
  }

  public int units(Map<String, String> settings) {
    return current().units(settings);
  }

  public ModelDefinition defineFor(
      List<Integer> sampleShape, int classes, Map<String, String> settings) {
    return new ModelDefinition(current().defineFor(sampleShape, classes, settings));
  }
}
