// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.util.Optional;
import java.util.zip.CRC32C;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.CompressionType;
import org.apache.kafka.common.record.DefaultRecordBatch;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.MutableRecordBatch;
import org.apache.kafka.common.record.RecordBatch;
import org.apache.kafka.common.utils.BufferSupplier;
import org.apache.kafka.common.utils.ByteUtils;

/**
 * Decompresses a batch within a limit. Kafka's own reader allocates whatever length a compressed
 * record declares, so the broker gets only the uncompressed form.
 */
final class CompressedBatches {

  // The positions of fields in a batch of format 2.
  private static final int LENGTH = 8;
  private static final int CHECKSUM = 17;
  private static final int ATTRIBUTES = 21;
  private static final int HEADER = DefaultRecordBatch.RECORD_BATCH_OVERHEAD;
  private static final int CODEC_BITS = 0x07;

  /** The Java producer frames Snappy blocks behind this; librdkafka sends one bare block. */
  private static final long SNAPPY_FRAMING = 0x82534e4150505900L;

  private static final int SNAPPY_HEADER = 16;

  private CompressedBatches() {}

  /**
   * Returns the records without compression; empty if they are malformed, or compressed and would
   * take more than {@code limit} bytes.
   */
  static Optional<MemoryRecords> expand(MemoryRecords records, int limit) {
    try {
      for (MutableRecordBatch batch : records.batches()) {
        if (batch.isCompressed()) {
          batch.ensureValid();
          // Producers send one batch for each partition.
          boolean regular =
              batch.magic() == RecordBatch.MAGIC_VALUE_V2
                  && batch.sizeInBytes() == records.sizeInBytes();
          return regular
              ? expand(records.buffer().slice(), batch.compressionType(), limit)
              : Optional.empty();
        }
      }
      return Optional.of(records);
    } catch (IOException | RuntimeException malformed) {
      return Optional.empty();
    }
  }

  private static Optional<MemoryRecords> expand(ByteBuffer batch, CompressionType codec, int limit)
      throws IOException {
    ByteBuffer compressed = batch.slice(HEADER, batch.limit() - HEADER);
    if (codec == CompressionType.SNAPPY && !snappyFits(compressed.duplicate(), limit)) {
      return Optional.empty();
    }
    byte[] content;
    try (InputStream in =
        Compression.of(codec)
            .build()
            .wrapForInput(compressed, RecordBatch.MAGIC_VALUE_V2, BufferSupplier.NO_CACHING)) {
      content = in.readNBytes(limit + 1);
    }
    if (content.length > limit) {
      return Optional.empty();
    }
    ByteBuffer plain = ByteBuffer.allocate(HEADER + content.length);
    plain.put(batch.slice(0, HEADER)).put(content).flip();
    plain.putInt(LENGTH, plain.limit() - LENGTH - Integer.BYTES);
    plain.putShort(ATTRIBUTES, (short) (plain.getShort(ATTRIBUTES) & ~CODEC_BITS));
    CRC32C checksum = new CRC32C();
    checksum.update(plain.array(), ATTRIBUTES, plain.limit() - ATTRIBUTES);
    plain.putInt(CHECKSUM, (int) checksum.getValue());
    return Optional.of(MemoryRecords.readableRecords(plain));
  }

  /** Snappy's reader allocates the declared length of a block before it reads the block. */
  private static boolean snappyFits(ByteBuffer in, int limit) {
    if (in.remaining() < SNAPPY_HEADER || in.getLong(0) != SNAPPY_FRAMING) {
      return declaresAtMost(in, limit);
    }
    in.position(SNAPPY_HEADER);
    while (in.hasRemaining()) {
      int length = in.getInt();
      if (!declaresAtMost(in.slice(in.position(), length), limit)) {
        return false;
      }
      in.position(in.position() + length);
    }
    return true;
  }

  private static boolean declaresAtMost(ByteBuffer block, int limit) {
    return Integer.toUnsignedLong(ByteUtils.readUnsignedVarint(block)) <= limit;
  }
}
