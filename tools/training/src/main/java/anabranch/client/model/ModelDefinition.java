// SPDX-License-Identifier: Apache-2.0
package anabranch.client.model;

import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Stage;
import java.util.List;
import java.util.Map;

/**
 * A network. Its blocks and layers are available through {@link #current}.
 *
 * @deprecated Use {@link anabranch.training.model.ModelDefinition}.
 */
@Deprecated
public record ModelDefinition(anabranch.training.model.ModelDefinition current) {

  public String architecture() {
    return current.architecture();
  }

  public Map<String, String> settings() {
    return current.settings();
  }

  public List<Integer> inputShape() {
    return current.inputShape();
  }

  public int classes() {
    return current.classes();
  }

  public List<Stage> stages() {
    return current.stages();
  }

  public long size() {
    return current.size();
  }

  public void requireFits(List<Integer> sampleShape, int sampleClasses) {
    current.requireFits(sampleShape, sampleClasses);
  }

  public ModelManifest manifest(int ring) {
    return current.manifest(ring);
  }

  public List<float[]> initialWeights(long seed) {
    return current.initialWeights(seed);
  }
}
