// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.training.data.Dataset;
import java.util.List;
import java.util.SplittableRandom;

/**
 * Images with a random horizontal flip and a random crop after zero padding. Both depend only on
 * the seed and the sample, so paired runs see the same pixels.
 *
 * @param images of shape (channels, height, width)
 */
record AugmentedImages(Dataset images, long seed) implements Dataset {

  static final int PADDING = 2;

  @Override
  public int size() {
    return images.size();
  }

  @Override
  public List<Integer> shape() {
    return images.shape();
  }

  @Override
  public int classes() {
    return images.classes();
  }

  @Override
  public int label(int sample) {
    return images.label(sample);
  }

  @Override
  public void copyFeatures(int sample, float[] target, int offset) {
    SplittableRandom random = new SplittableRandom(new SplittableRandom(seed).nextLong() + sample);
    boolean flip = random.nextBoolean();
    int top = random.nextInt(-PADDING, PADDING + 1);
    int left = random.nextInt(-PADDING, PADDING + 1);
    int height = shape().get(1);
    int width = shape().get(2);
    float[] source = new float[features()];
    images.copyFeatures(sample, source, 0);
    for (int row = 0; row < source.length / width; row++) {
      int y = row % height + top;
      for (int column = 0; column < width; column++) {
        int x = (flip ? width - 1 - column : column) + left;
        boolean inside = y >= 0 && y < height && x >= 0 && x < width;
        target[offset + row * width + column] = inside ? source[(row + top) * width + x] : 0;
      }
    }
  }
}
