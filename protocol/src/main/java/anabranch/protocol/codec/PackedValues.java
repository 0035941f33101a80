// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;

/**
 * Float32 values in fewer than four bytes each. See "Packed values" in docs/protocol.md.
 *
 * <p>They keep the value code {@link F32}, because a new union branch would add a schema of 2 kB to
 * records that are often smaller than that.
 */
@Internal
public final class PackedValues {

  /** The version in the model topic's records that hold a packed copy of version 0. */
  public static final long FIRST_VERSION_COPY = -1;

  private static final int PREFIX_BYTES = 3;
  private static final byte PLANES = 1;
  private static final byte DIFFERENCES = 2;
  private static final byte MATRICES = 3;

  private PackedValues() {}

  public static boolean isPacked(SegmentUpdate update) {
    return formOf(update) != 0;
  }

  /** Compresses float32 values without loss, unless that saves nothing. Other codes stay. */
  public static SegmentUpdate compress(SegmentUpdate update) {
    if (!(update.valueCode() instanceof F32) || isPacked(update) || update.count() == 0) {
      return update;
    }
    int[] words = words(update);
    for (int i = 0; i < words.length; i++) {
      // Swapping sign and exponent gives the exponent a byte of its own.
      words[i] = words[i] << 1 & 0xff000000 | words[i] >>> 8 & 0x800000 | words[i] & 0x7fffff;
    }
    return ifShorter(update, pack(PLANES, planes(words)));
  }

  /** Expresses dense weights by how their bits differ from the previous version's, if shorter. */
  public static SegmentUpdate relativeTo(float[] previous, SegmentUpdate weights) {
    int[] words = words(weights);
    for (int i = 0; i < words.length; i++) {
      int difference = words[i] - Float.floatToRawIntBits(previous[i]);
      words[i] = difference << 1 ^ difference >> 31;
    }
    return ifShorter(weights, pack(DIFFERENCES, planes(words)));
  }

  static Bytes ofMatrices(List<byte[]> sections) {
    return pack(MATRICES, sections);
  }

  public static boolean holdsDifferences(SegmentUpdate update) {
    return formOf(update) == DIFFERENCES;
  }

  /** Decodes packed values, which may not be finite. */
  static void unpack(SegmentUpdate update, float[] values) throws MalformedUpdateException {
    if (formOf(update) == MATRICES) {
      PackedMatrices.read(content(update), update.count(), values);
      return;
    }
    byte[] planes = planesOf(update);
    if (holdsDifferences(update)) {
      throw new MalformedUpdateException(
          Reason.PARAMETER, "only a dense model delta can hold differences");
    }
    for (int i = 0; i < update.count(); i++) {
      int word = word(planes, update.count(), i);
      values[i] =
          Float.intBitsToFloat(word >>> 1 & 0x7f800000 | word << 8 & 0x80000000 | word & 0x7fffff);
    }
  }

  static void unpackDifferences(SegmentUpdate update, int[] differences)
      throws MalformedUpdateException {
    byte[] planes = planesOf(update);
    for (int i = 0; i < update.count(); i++) {
      int word = word(planes, update.count(), i);
      differences[i] = word >>> 1 ^ -(word & 1);
    }
  }

  private static int formOf(SegmentUpdate update) {
    Bytes values = update.values();
    if (!(update.valueCode() instanceof F32)
        || values.length() >= (long) Float.BYTES * update.count()
        || values.length() < PREFIX_BYTES) {
      return 0;
    }
    byte[] array = values.array();
    int at = values.offset();
    int form = array[at + 2];
    return array[at] == 'P' && array[at + 1] == 'F' && form >= PLANES && form <= MATRICES
        ? form
        : 0;
  }

  private static ByteBuffer content(SegmentUpdate update) throws MalformedUpdateException {
    Bytes values = update.values();
    return DeflateStream.inflate(
        new Bytes(values.array(), values.offset() + PREFIX_BYTES, values.length() - PREFIX_BYTES),
        Float.BYTES * update.count());
  }

  private static byte[] planesOf(SegmentUpdate update) throws MalformedUpdateException {
    ByteBuffer content = content(update);
    if (content.remaining() < Float.BYTES * update.count()) {
      throw new MalformedUpdateException(Reason.LENGTH, "packed values end too early");
    }
    return content.array();
  }

  private static int word(byte[] planes, int count, int i) {
    return planes[i] & 0xff
        | (planes[count + i] & 0xff) << 8
        | (planes[2 * count + i] & 0xff) << 16
        | planes[3 * count + i] << 24;
  }

  private static int[] words(SegmentUpdate update) {
    Bytes values = update.values();
    int[] words = new int[update.count()];
    ByteBuffer.wrap(values.array(), values.offset(), values.length())
        .order(ByteOrder.LITTLE_ENDIAN)
        .asIntBuffer()
        .get(words);
    return words;
  }

  private static List<byte[]> planes(int[] words) {
    List<byte[]> planes = new ArrayList<>();
    for (int shift = 0; shift < Integer.SIZE; shift += Byte.SIZE) {
      byte[] plane = new byte[words.length];
      for (int i = 0; i < words.length; i++) {
        plane[i] = (byte) (words[i] >> shift);
      }
      planes.add(plane);
    }
    return planes;
  }

  private static Bytes pack(byte form, List<byte[]> sections) {
    ByteArrayOutputStream out = new ByteArrayOutputStream(DeflateStream.size(sections));
    out.writeBytes(new byte[] {'P', 'F', form});
    DeflateStream.deflate(sections, out);
    return Bytes.of(out.toByteArray());
  }

  private static SegmentUpdate ifShorter(SegmentUpdate plain, Bytes packed) {
    return packed.length() >= plain.values().length() ? plain : plain.withValues(packed);
  }
}
