// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.util.List;

/**
 * Immutable labelled samples of one shape, numbered from 0.
 *
 * @deprecated Use {@code anabranch.training.data.Dataset}, which has the same methods.
 */
@Deprecated
public interface Dataset {

  int size();

  List<Integer> shape();

  int classes();

  int label(int sample);

  void copyFeatures(int sample, float[] target, int offset);

  default int groups() {
    return 1;
  }

  default int group(int sample) {
    return 0;
  }

  default int features() {
    return shape().stream().reduce(1, Math::multiplyExact);
  }

  default Dataset subset(int[] samples) {
    return new Subset(this, samples.clone());
  }
}
