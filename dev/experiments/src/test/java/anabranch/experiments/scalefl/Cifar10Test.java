// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.scalefl;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import anabranch.experiments.Scale;
import anabranch.experiments.ValidationSplit;
import anabranch.training.data.Dataset;
import anabranch.training.data.FederatedDataset;
import java.awt.image.BufferedImage;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;
import javax.imageio.ImageIO;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class Cifar10Test {

  @TempDir Path folder;

  /** One black image per class, with a colored pixel in row 1 and the label's column. */
  @BeforeEach
  void writeImages() throws IOException {
    for (String part : List.of("train", "test")) {
      for (int label = 9; label >= 0; label--) {
        BufferedImage image = new BufferedImage(32, 32, BufferedImage.TYPE_INT_RGB);
        image.setRGB(label, 1, 0xff8010);
        Path directory = Files.createDirectories(folder.resolve(part + "/class" + label));
        ImageIO.write(image, "png", directory.resolve("0.png").toFile());
        Files.writeString(directory.resolve("._0.png"), "macOS metadata");
        Files.writeString(directory.resolve("Thumbs.db"), "Windows metadata");
      }
    }
  }

  @Test
  void readsNormalizedColorPlanesWithAlphabeticalLabels() throws IOException {
    Dataset test = Cifar10.read(folder).test();

    assertThat(test.size()).isEqualTo(10);
    for (int sample = 0; sample < test.size(); sample++) {
      float[] values = new float[5 + test.features()];
      test.copyFeatures(sample, values, 5);
      int pixel = 5 + 32 + test.label(sample);
      assertThat(new float[] {values[pixel], values[pixel + 1024], values[pixel + 2048]})
          .containsExactly(new float[] {2.059f, 0.081f, -1.468f}, within(1e-3f));
    }
  }

  @Test
  void tuningIsScoredOnAllClassesAlthoughTheImagesAreSortedByClass() throws IOException {
    FederatedDataset read = Cifar10.read(folder);
    Dataset train = read.train().subset(IntStream.range(0, 50_000).map(i -> i / 5_000).toArray());
    Dataset test = read.test().subset(new int[10_000]);
    FederatedDataset data = new FederatedDataset("sorted", train, test, read.defaults());

    for (double share : new double[] {0.5, 0.25, 0.1}) {
      Dataset measured = ValidationSplit.of(data, share, 101).measured();
      int[] counts = new int[10];
      IntStream.range(0, measured.size()).forEach(sample -> counts[measured.label(sample)]++);
      assertThat(Arrays.stream(counts)).allSatisfy(count -> assertThat(count).isBetween(900, 1100));
    }
  }

  @Test
  void namesAnUnusableImage() throws IOException {
    Path file = folder.resolve("test/class3/1.jpg");
    ImageIO.write(new BufferedImage(28, 28, BufferedImage.TYPE_INT_RGB), "jpg", file.toFile());
    byte[] small = Files.readAllBytes(file);

    for (byte[] content : List.of(small, Arrays.copyOf(small, 40), new byte[0])) {
      Files.write(file, content);
      assertThatThrownBy(() -> Cifar10.read(folder)).hasMessageContaining(file.toString());
    }
  }

  @Test
  void experimentRefusesMissingOrIncompleteData() {
    ScaleflCifar experiment = new ScaleflCifar();
    Scale scale = experiment.scale();

    assertThatThrownBy(() -> experiment.data(scale, Optional.empty()))
        .hasMessageContaining("--data");
    assertThatThrownBy(() -> experiment.data(scale, Optional.of(folder.resolve("train"))))
        .hasMessageContaining("train/CLASS/");
    assertThatThrownBy(() -> experiment.data(scale, Optional.of(folder)))
        .hasMessageContainingAll("10 training", "50,000");
  }

  @Test
  void augmentationShiftsAndMirrorsAllChannelsTogether() throws IOException {
    Dataset images = Cifar10.read(folder).train();
    Set<Integer> rows = new TreeSet<>();
    Set<Integer> columns = new TreeSet<>();

    for (int seed = 0; seed < 200; seed++) {
      Dataset augmented = new AugmentedImages(images, seed);
      float[] values = new float[2 * 3072];
      augmented.copyFeatures(5, values, 0);
      augmented.copyFeatures(5, values, 3072);
      assertThat(Arrays.copyOfRange(values, 3072, 2 * 3072)).isEqualTo(Arrays.copyOf(values, 3072));
      for (int pixel = 0; pixel < 1024; pixel++) {
        if (values[pixel] > 0) {
          rows.add(pixel / 32);
          columns.add(pixel % 32);
          assertThat(values[pixel + 1024]).isPositive();
        }
      }
    }

    assertThat(rows).containsExactly(0, 1, 2, 3);
    assertThat(columns).containsExactly(3, 4, 5, 6, 7, 24, 25, 26, 27, 28);
  }
}
