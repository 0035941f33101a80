// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Tensor;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.IntBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;

/**
 * Adds up integers whose number and size the sites choose in each round. See "Exact sums" in
 * docs/protocol.md.
 *
 * <p>A payload has the integers' residues, in one run of words for each prime. The model holds only
 * the digest of the newest sum. Each sum begins with the digest of the one before it, so a version
 * stands for all sums so far.
 */
@Internal
public final class ExactSum {

  /** A block with only this tensor is summed exactly. */
  public static final String TENSOR = "anabranch.sums";

  /** In a plan: unmasking servers must refuse a sum that lacks a site. */
  public static final String WHOLE_COHORT = PlanExtras.PREFIX + "whole-cohort";

  /** The keys of sums on the average topic begin with this. */
  public static final String KEY = "sum/";

  /** By which an unmasking server says that it knows these words. */
  public static final String SUPPORT_METRIC = "exactSums";

  private static final String LENGTH_METRIC = PlanExtras.PREFIX + "words.";
  static final int DIGEST_BYTES = 32;
  private static final int MAX_RUNS = 24;

  /** So many words fit one Kafka record. */
  private static final int MAX_WORDS = 220_000;

  private static final List<Masks> RUNS = Masks.ofWords(Integer.SIZE - 1, MAX_RUNS);

  // A running sum has the number of updates, then what their payloads add up to, and then the
  // number of payloads that had another size.
  private static final int UPDATES = 0;
  private static final int FIRST = 1;

  private ExactSum() {}

  public static boolean isSummed(ModelManifest manifest, int block) {
    List<Tensor> tensors = manifest.blocks().get(block).tensors();
    return tensors.size() == 1
        && tensors.get(0).name().equals(TENSOR)
        && tensors.get(0).size() == DIGEST_BYTES;
  }

  public static boolean isSummed(ModelManifest manifest, Segment segment) {
    return isSummed(manifest, segment.block());
  }

  public static boolean isAsked(Plan plan, ModelManifest manifest) {
    return plan.assignment().trainBlocks().stream().anyMatch(block -> isSummed(manifest, block));
  }

  /** Returns the length of each run, or empty if the payload is malformed. */
  public static Optional<List<Integer>> lengths(Bytes payload) {
    IntBuffer words = words(payload);
    int runs = words.hasRemaining() ? words.get() : 0;
    List<Integer> lengths = new ArrayList<>();
    while (lengths.size() < Math.min(runs, MAX_RUNS) && words.hasRemaining()) {
      lengths.add(words.get());
    }
    return lengths.size() == runs
            && areValid(lengths)
            && payload.length() == Integer.BYTES * size(lengths)
        ? Optional.of(lengths)
        : Optional.empty();
  }

  public static boolean areValid(List<Integer> lengths) {
    return !lengths.isEmpty()
        && lengths.size() <= MAX_RUNS
        && lengths.stream().allMatch(length -> length > 0)
        && lengths.stream().mapToLong(length -> length).sum() <= MAX_WORDS;
  }

  /** Adds the lengths to an update's metrics, which the coordinator keeps and reports. */
  public static Map<String, Double> withLengths(
      Map<String, Double> metrics, List<Integer> lengths) {
    Map<String, Double> all = new HashMap<>(metrics);
    all.keySet().removeIf(name -> name.startsWith(LENGTH_METRIC));
    for (int run = 0; run < lengths.size(); run++) {
      all.put(LENGTH_METRIC + (run + 1), (double) lengths.get(run));
    }
    return all;
  }

  /** Returns what {@link #withLengths} has added. */
  public static List<Integer> lengthsIn(Map<String, Double> metrics) {
    List<Integer> lengths = new ArrayList<>();
    while (metrics.containsKey(LENGTH_METRIC + (lengths.size() + 1))) {
      lengths.add(metrics.get(LENGTH_METRIC + (lengths.size() + 1)).intValue());
    }
    return lengths;
  }

  /** Returns an unmasking server's payload. */
  public static Bytes share(List<Integer> lengths, BiFunction<Masks, Integer, long[]> shareOfRun) {
    ByteBuffer payload = withHeader(new byte[0], lengths);
    for (int run = 0; run < lengths.size(); run++) {
      for (long word : shareOfRun.apply(RUNS.get(run), lengths.get(run))) {
        payload.putInt((int) word);
      }
    }
    return Bytes.of(payload.array());
  }

  /**
   * Adds a site's payload, or takes it back with a sign of −1. The order makes no difference.
   *
   * @param before null for the first payload; otherwise it is changed and returned
   */
  public static long[] addUpdate(long[] before, Bytes payload, int sign) {
    IntBuffer words = words(payload);
    long[] sum = before == null ? new long[FIRST + words.limit() + 1] : before;
    if (sum.length != FIRST + words.limit() + 1) {
      sum[sum.length - 1] += sign;
      return sum;
    }
    sum[UPDATES] += sign;
    for (int i = 0; i < words.limit(); i++) {
      sum[FIRST + i] += sign * (long) words.get(i);
    }
    return sum;
  }

  /**
   * Like {@link #addUpdate}, for an unmasking server's well-formed payload.
   *
   * @param code its {@link MaskedBuffers#answerCode}
   */
  public static long[] addAnswer(long[] before, Bytes payload, long code) {
    IntBuffer words = words(payload);
    long[] sum = before == null ? new long[FIRST + words.limit() + 1] : before;
    if (sum.length != FIRST + words.limit() + 1) {
      sum[sum.length - 1]++;
      return sum;
    }
    List<Integer> lengths = lengths(payload).orElseThrow();
    int at = 1 + lengths.size();
    for (int run = 0; run < lengths.size(); run++) {
      Masks masks = RUNS.get(run);
      long factor = MaskedBuffers.factorOf(masks, code);
      for (int end = at + lengths.get(run); at < end; at++) {
        sum[FIRST + at] += factor * words.get(at) % masks.prime();
      }
    }
    return sum;
  }

  /**
   * Returns the record to publish. It is empty if a size or a mask was wrong, which shows in the
   * last word of a run, where every site sends 0.
   *
   * @param model the segment's values before the round
   */
  public static Optional<Bytes> open(long[] sum, float[] model) {
    long updates = sum[UPDATES];
    if (updates <= 0 || sum[sum.length - 1] != 0) {
      return Optional.empty();
    }
    List<Integer> lengths = new ArrayList<>();
    for (int run = 0; run < sum[FIRST] / updates; run++) {
      lengths.add((int) (sum[FIRST + 1 + run] / updates));
    }
    if (!areValid(lengths) || sum.length != FIRST + size(lengths) + 1) {
      return Optional.empty();
    }
    byte[] previous = new byte[DIGEST_BYTES];
    for (int i = 0; i < previous.length; i++) {
      previous[i] = (byte) (int) model[i];
    }
    ByteBuffer record = withHeader(previous, lengths);
    int at = FIRST + 1 + lengths.size();
    for (int run = 0; run < lengths.size(); run++) {
      long prime = RUNS.get(run).prime();
      for (int end = at + lengths.get(run); at < end; at++) {
        record.putInt((int) Math.floorMod(sum[at], prime));
      }
      if (sum[at - 1] % prime != 0) {
        return Optional.empty();
      }
    }
    return Optional.of(Bytes.of(record.array()));
  }

  public static Digest digest(Bytes record) {
    return Digest.ofContent(record.array(), record.offset(), record.length());
  }

  /** The segment's values after this sum: the bytes of its digest. */
  public static float[] model(Bytes record) {
    byte[] digest = digest(record).toBytes();
    float[] model = new float[digest.length];
    for (int i = 0; i < model.length; i++) {
      model[i] = Byte.toUnsignedInt(digest[i]);
    }
    return model;
  }

  /** The words of a payload, including its header. */
  private static int size(List<Integer> lengths) {
    return 1 + lengths.size() + lengths.stream().mapToInt(length -> length).sum();
  }

  private static ByteBuffer withHeader(byte[] prefix, List<Integer> lengths) {
    ByteBuffer buffer = ByteBuffer.allocate(prefix.length + Integer.BYTES * size(lengths));
    buffer.order(ByteOrder.LITTLE_ENDIAN).put(prefix).putInt(lengths.size());
    lengths.forEach(buffer::putInt);
    return buffer;
  }

  private static IntBuffer words(Bytes payload) {
    return ByteBuffer.wrap(payload.array(), payload.offset(), payload.length())
        .order(ByteOrder.LITTLE_ENDIAN)
        .asIntBuffer();
  }
}
