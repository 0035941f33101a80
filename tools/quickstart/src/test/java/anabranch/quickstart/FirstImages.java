// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import anabranch.training.data.FashionMnist;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.zip.GZIPInputStream;

/** The first of the shipped images, as the files of a data set, where a few are enough. */
final class FirstImages {

  private static final int COUNT_AT = 4;

  private FirstImages() {}

  /**
   * Writes them to a folder and returns it.
   *
   * @param train number of images to train on
   * @param test number of images to test with
   */
  static Path in(Path folder, int train, int test) throws IOException {
    cut(folder, "train-images-idx3-ubyte", 16, 28 * 28, train);
    cut(folder, "train-labels-idx1-ubyte", 8, 1, train);
    cut(folder, "t10k-images-idx3-ubyte", 16, 28 * 28, test);
    cut(folder, "t10k-labels-idx1-ubyte", 8, 1, test);
    return folder;
  }

  private static void cut(Path folder, String name, int header, int size, int count)
      throws IOException {
    String shipped = "fashion-mnist/" + name + ".gz";
    try (InputStream file = new GZIPInputStream(FashionMnist.class.getResourceAsStream(shipped))) {
      byte[] bytes = file.readNBytes(header + count * size);
      ByteBuffer.wrap(bytes).putInt(COUNT_AT, count);
      Files.write(folder.resolve(name), bytes);
    }
  }
}
