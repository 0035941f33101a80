// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.codec;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import java.util.zip.DataFormatException;
import java.util.zip.Deflater;
import java.util.zip.Inflater;

/** One raw DEFLATE stream of several sections, each with its own Huffman codes. */
@Internal
public final class DeflateStream {

  /** Below this many bytes, separate codes cost more than they save. */
  private static final int SHORT = 256;

  private static final int SAMPLE = 2048;

  private DeflateStream() {}

  /** Appends the compressed concatenation of the sections. */
  public static void deflate(List<byte[]> sections, ByteArrayOutputStream out) {
    List<byte[]> parts = sections.stream().filter(section -> section.length > 0).toList();
    if (size(parts) < SHORT) {
      ByteBuffer joined = ByteBuffer.allocate(size(parts));
      parts.forEach(joined::put);
      parts = List.of(joined.array());
    }
    for (int i = 0; i < parts.size(); i++) {
      byte[] part = parts.get(i);
      boolean last = i == parts.size() - 1;
      double share = commonestShare(part);
      // Noise is only copied. Runs can matter where one byte dominates: a Huffman code takes a bit.
      Bytes best = blocks(part, share < 1.0 / 80 ? 0 : 1, Deflater.HUFFMAN_ONLY, last);
      if (share > 0.75) {
        Bytes matched = blocks(part, 4, Deflater.FILTERED, last);
        best = matched.length() < best.length() ? matched : best;
      }
      out.write(best.array(), 0, best.length());
    }
  }

  static int size(List<byte[]> sections) {
    return sections.stream().mapToInt(section -> section.length).sum();
  }

  private static Bytes blocks(byte[] section, int level, int strategy, boolean last) {
    Deflater deflater = new Deflater(level, /* nowrap= */ true);
    try {
      byte[] buffer = new byte[section.length + section.length / 4 + 64];
      deflater.setStrategy(strategy);
      // The first call only applies the strategy.
      int length = deflater.deflate(buffer);
      deflater.setInput(section);
      if (last) {
        deflater.finish();
      }
      length += deflater.deflate(buffer, length, buffer.length - length, Deflater.SYNC_FLUSH);
      return new Bytes(buffer, 0, length);
    } finally {
      deflater.end();
    }
  }

  private static double commonestShare(byte[] section) {
    int[] counts = new int[256];
    int most = 0;
    int sampled = 0;
    for (int i = 0; i < section.length; i += section.length / SAMPLE | 1) {
      most = Math.max(most, ++counts[section[i] & 0xff]);
      sampled++;
    }
    return (double) most / sampled;
  }

  /** Returns the content, unless the stream is invalid, has trailing bytes or exceeds the limit. */
  static ByteBuffer inflate(Bytes stream, int limit) throws MalformedUpdateException {
    Inflater inflater = new Inflater(/* nowrap= */ true);
    try {
      inflater.setInput(stream.array(), stream.offset(), stream.length());
      byte[] content = new byte[limit + 1];
      int length = inflater.inflate(content);
      if (!inflater.finished() || inflater.getRemaining() > 0 || length > limit) {
        throw new MalformedUpdateException(
            Reason.LENGTH,
            "packed values are not one complete DEFLATE stream of at most %d bytes"
                .formatted(limit));
      }
      return ByteBuffer.wrap(content, 0, length).order(ByteOrder.LITTLE_ENDIAN);
    } catch (DataFormatException e) {
      throw new MalformedUpdateException(
          Reason.LENGTH, "packed values are not a DEFLATE stream: " + e.getMessage());
    } finally {
      inflater.end();
    }
  }
}
