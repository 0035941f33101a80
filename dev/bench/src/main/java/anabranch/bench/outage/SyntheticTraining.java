// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * A model that is trained by arithmetic alone, so that anybody can tell what has to come out. In
 * each epoch a site moves every row of 1,024 values by a step that follows from the seed, the site,
 * the round, the epoch and the row.
 *
 * <p>Steps are whole multiples of 2^-12, and the sites' weights add up to a power of two: float32
 * holds every model exactly, and the expected one is a sum of whole numbers.
 *
 * @param seed of all steps
 * @param sites that take part in every round
 * @param bytes of the model, cut to whole rows
 */
record SyntheticTraining(long seed, int sites, long bytes) {

  /** Passes over a site's data in a round. */
  static final int EPOCHS = 3;

  private static final int ROW = 1_024;
  private static final int BLOCK_ROWS = 1_024;
  private static final int LARGEST_STEP = 255;
  private static final double UNIT = 0x1p-12;
  private static final long GOLDEN = 0x9e3779b97f4a7c15L;

  private int rows() {
    return Math.max(1, (int) (bytes / (ROW * Float.BYTES)));
  }

  /** Rows of each block: as many as make 4.2 MB, the last one what is left. */
  private List<Integer> blocks() {
    List<Integer> blocks = new ArrayList<>();
    for (int left = rows(); left > 0; left -= BLOCK_ROWS) {
      blocks.add(Math.min(left, BLOCK_ROWS));
    }
    return blocks;
  }

  ModelManifest manifest(int ring) {
    List<BlockShape> shapes = new ArrayList<>();
    for (int rows : blocks()) {
      String name = "layer-" + (shapes.size() + 1);
      shapes.add(
          new BlockShape(name, List.of(new TensorShape(name, List.of(rows, ROW), Role.PARAMETER))));
    }
    return Segmenter.manifest("synthetic", Map.of(), ring, shapes);
  }

  /** Version 0, all zeros. Blocks of one size share an array. */
  List<float[]> initialWeights() {
    Map<Integer, float[]> zeros = new TreeMap<>();
    return blocks().stream()
        .map(rows -> zeros.computeIfAbsent(rows, size -> new float[size * ROW]))
        .toList();
  }

  /** Samples of a site, which are its weight: all sites together have a power of two. */
  long samples(int site) {
    int all = Integer.highestOneBit(2 * sites - 1);
    return site < sites ? 1 : all - sites + 1;
  }

  /** Trains a block for one epoch, in place. */
  void train(float[] block, int index, int site, long round, int epoch) {
    for (int row = 0; row < block.length / ROW; row++) {
      float step = (float) (UNIT * step(site, round, epoch, index * BLOCK_ROWS + row));
      for (int i = row * ROW; i < (row + 1) * ROW; i++) {
        block[i] += step;
      }
    }
  }

  private int step(int site, long round, int epoch, int row) {
    long bits = mix(mix(mix(mix(seed + site) + round) + epoch) + row);
    return (int) Long.remainderUnsigned(bits, 2 * LARGEST_STEP + 1) - LARGEST_STEP;
  }

  /** As SplittableRandom mixes its states (Steele et al., OOPSLA 2014). */
  private static long mix(long value) {
    long z = value + GOLDEN;
    z = (z ^ z >>> 30) * 0xbf58476d1ce4e5b9L;
    z = (z ^ z >>> 27) * 0x94d049bb133111ebL;
    return z ^ z >>> 31;
  }

  /** SHA-256 of the model that has every update of so many rounds once. */
  String expectedSha256(int rounds) {
    long weights = 0;
    for (int site = 1; site <= sites; site++) {
      weights += samples(site);
    }
    MessageDigest sha = sha256();
    float[] values = new float[ROW];
    for (int row = 0; row < rows(); row++) {
      long sum = 0;
      for (int site = 1; site <= sites; site++) {
        for (int round = 1; round <= rounds; round++) {
          for (int epoch = 1; epoch <= EPOCHS; epoch++) {
            sum += samples(site) * step(site, round, epoch, row);
          }
        }
      }
      Arrays.fill(values, (float) (UNIT * sum / weights));
      update(sha, values);
    }
    return HexFormat.of().formatHex(sha.digest());
  }

  /**
   * SHA-256 over all values as little-endian float32, block after block.
   *
   * @param weights flat vectors by block index
   */
  static String sha256(Map<Integer, float[]> weights) {
    MessageDigest sha = sha256();
    new TreeMap<>(weights).values().forEach(block -> update(sha, block));
    return HexFormat.of().formatHex(sha.digest());
  }

  private static void update(MessageDigest sha, float[] values) {
    ByteBuffer bytes =
        ByteBuffer.allocate(Float.BYTES * values.length).order(ByteOrder.LITTLE_ENDIAN);
    bytes.asFloatBuffer().put(values);
    sha.update(bytes.array());
  }

  private static MessageDigest sha256() {
    try {
      return MessageDigest.getInstance("SHA-256");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every Java platform has SHA-256", e);
    }
  }
}
