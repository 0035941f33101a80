// SPDX-License-Identifier: Apache-2.0
package anabranch.training.fleet;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.SplittableRandom;

/** Noise in the format of Fashion-MNIST, as much as a test needs. */
final class RandomImages {

  private RandomImages() {}

  /**
   * @param count of those to train with, and of those to test with
   */
  static void write(Path folder, int count) throws IOException {
    byte[] pixels = new byte[count * 784];
    new SplittableRandom(1).nextBytes(pixels);
    for (String part : List.of("train", "t10k")) {
      ByteBuffer labels = ByteBuffer.allocate(8 + count).putInt(0x801).putInt(count);
      for (int i = 0; i < count; i++) {
        labels.put((byte) (i % 10));
      }
      Files.write(folder.resolve(part + "-labels-idx1-ubyte"), labels.array());
      Files.write(
          folder.resolve(part + "-images-idx3-ubyte"),
          ByteBuffer.allocate(16 + pixels.length)
              .putInt(0x803)
              .putInt(count)
              .putInt(28)
              .putInt(28)
              .put(pixels)
              .array());
    }
  }
}
