// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.ByteBuffer;
import java.util.Random;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.common.record.MemoryRecordsBuilder;
import org.apache.kafka.common.record.SimpleRecord;
import org.apache.kafka.common.record.TimestampType;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class CompressedBatchesTest {

  private static final int LIMIT = 1 << 20;

  @ParameterizedTest
  @ValueSource(strings = {"zstd", "gzip", "lz4", "snappy"})
  void batchBecomesTheOneThatItsProducerWouldSendUncompressed(String codec) {
    byte[] value = new byte[200_000];
    new Random(1).nextBytes(value);
    SimpleRecord[] records = {
      new SimpleRecord(5, new byte[] {1}, value), new SimpleRecord(6, null, new byte[9])
    };

    assertThat(
            CompressedBatches.expand(
                MemoryRecords.withIdempotentRecords(
                    Compression.of(codec).build(), 7, (short) 1, 3, records),
                LIMIT))
        .contains(MemoryRecords.withIdempotentRecords(Compression.NONE, 7, (short) 1, 3, records));
  }

  /** The test's heap could not hold the content twice. */
  @Test
  void nineHundredMebibytesOfZerosAreRefused() {
    MemoryRecordsBuilder batch =
        MemoryRecords.builder(
            ByteBuffer.allocate(LIMIT), Compression.zstd().build(), TimestampType.CREATE_TIME, 0);
    byte[] zeros = new byte[512 << 10];
    for (int i = 0; i < 1800; i++) {
      batch.append(0, null, zeros);
    }

    assertThat(CompressedBatches.expand(batch.build(), LIMIT)).isEmpty();
  }
}
