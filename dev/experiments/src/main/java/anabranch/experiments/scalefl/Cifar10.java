// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import anabranch.protocol.message.TrainingSettings;
import anabranch.training.data.Dataset;
import anabranch.training.data.FederatedDataset;
import anabranch.training.data.Partition;
import java.awt.image.BufferedImage;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import javax.imageio.ImageIO;
import javax.imageio.stream.MemoryCacheImageInputStream;

/** CIFAR-10 (Krizhevsky 2009), read from image files in one folder per class. */
final class Cifar10 implements Dataset {

  static final int TRAINING_IMAGES = 50_000;
  static final int TEST_IMAGES = 10_000;
  static final String LAYOUT = "train/CLASS/ and test/CLASS/, each with JPEG or PNG files";

  private static final int CLASSES = 10;
  private static final int CHANNELS = 3;
  private static final int SIDE = 32;
  private static final int PIXELS = SIDE * SIDE;

  // Of red, green and blue in the training set, on a scale from 0 to 255.
  private static final float[] MEAN = {125.3f, 123.0f, 113.9f};
  private static final float[] DEVIATION = {63.0f, 62.1f, 66.7f};

  private record Image(byte[] planes, int label) {}

  private final List<Image> images = new ArrayList<>();

  private Cifar10(Path folder, List<String> classes) throws IOException {
    for (int label = 0; label < classes.size(); label++) {
      for (Path file : list(folder.resolve(classes.get(label)))) {
        if (file.toString().matches("(?i).*\\.(jpe?g|png)")) {
          images.add(new Image(decode(file), label));
        }
      }
    }
  }

  /** Reads both parts. Labels follow the alphabetical order of the class folders. */
  static FederatedDataset read(Path folder) throws IOException {
    Path train = folder.resolve("train");
    List<String> classes =
        list(train).stream()
            .filter(Files::isDirectory)
            .map(path -> path.getFileName().toString())
            .toList();
    if (classes.size() != CLASSES) {
      throw new IOException(
          "%s has %d class folders, but CIFAR-10 has %d".formatted(train, classes.size(), CLASSES));
    }
    TrainingSettings training = new TrainingSettings(1, 32, 0.05, 0.9, 0, Map.of());
    return new FederatedDataset(
        "cifar-10",
        new Cifar10(train, classes),
        new Cifar10(folder.resolve("test"), classes),
        new FederatedDataset.Defaults(
            100, 5, 320, Partition.parse("dirichlet(0.5)"), "resnet", Map.of(), training));
  }

  /** Sorted, so that a seed gives the same split on every file system. */
  private static List<Path> list(Path folder) throws IOException {
    if (!Files.isDirectory(folder)) {
      throw new IOException("%s is not a folder: CIFAR-10 needs %s".formatted(folder, LAYOUT));
    }
    try (Stream<Path> files = Files.list(folder)) {
      return files.filter(file -> !file.getFileName().toString().startsWith(".")).sorted().toList();
    }
  }

  private static byte[] decode(Path file) throws IOException {
    BufferedImage image;
    try {
      image =
          ImageIO.read(
              new MemoryCacheImageInputStream(new ByteArrayInputStream(Files.readAllBytes(file))));
    } catch (IOException e) {
      throw new IOException("cannot read %s: %s".formatted(file, e.getMessage()), e);
    }
    if (image == null || image.getWidth() != SIDE || image.getHeight() != SIDE) {
      throw new IOException("%s is not an image of %d × %d pixels".formatted(file, SIDE, SIDE));
    }
    int[] rgb = image.getRGB(0, 0, SIDE, SIDE, null, 0, SIDE);
    byte[] planes = new byte[CHANNELS * PIXELS];
    for (int i = 0; i < planes.length; i++) {
      planes[i] = (byte) (rgb[i % PIXELS] >> (Byte.SIZE * (CHANNELS - 1 - i / PIXELS)));
    }
    return planes;
  }

  @Override
  public int size() {
    return images.size();
  }

  @Override
  public List<Integer> shape() {
    return List.of(CHANNELS, SIDE, SIDE);
  }

  @Override
  public int classes() {
    return CLASSES;
  }

  @Override
  public int label(int sample) {
    return images.get(sample).label();
  }

  @Override
  public void copyFeatures(int sample, float[] target, int offset) {
    byte[] planes = images.get(sample).planes();
    for (int channel = 0; channel < CHANNELS; channel++) {
      float mean = MEAN[channel];
      float scale = 1 / DEVIATION[channel];
      for (int i = channel * PIXELS; i < (channel + 1) * PIXELS; i++) {
        target[offset + i] = (Byte.toUnsignedInt(planes[i]) - mean) * scale;
      }
    }
  }
}
