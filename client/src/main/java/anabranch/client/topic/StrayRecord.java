// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.protocol.avro.Records;
import anabranch.protocol.avro.UnreadableRecordException;
import java.util.Optional;
import java.util.function.Function;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Something on a topic of the job that is no record of the protocol: somebody has slipped. Clients
 * leave it out, since it would be in their way again at every attempt.
 */
final class StrayRecord {

  private static final Logger LOG = LoggerFactory.getLogger(StrayRecord.class);

  private StrayRecord() {}

  /**
   * Decodes a record. A stray or damaged one is skipped with a warning.
   *
   * @throws UnreadableRecordException if it is {@linkplain UnreadableRecordException#isIncompatible
   *     incompatible}: later records would be, too
   */
  static <T> Optional<T> decodeOrSkip(
      ConsumerRecord<byte[], byte[]> record, Function<byte[], T> decoder) {
    try {
      return is(record) ? Optional.empty() : Optional.of(decoder.apply(record.value()));
    } catch (UnreadableRecordException e) {
      UnreadableRecordException located = e.at(record.topic(), record.partition(), record.offset());
      if (e.isIncompatible()) {
        throw located;
      }
      LOG.warn("Skipping a damaged record: {}", located.getMessage());
      return Optional.empty();
    }
  }

  static boolean is(ConsumerRecord<byte[], byte[]> record) {
    boolean stray = !Records.isMarked(record.value());
    if (stray) {
      LOG.warn(
          "{}, partition {}, has an invalid record at offset {}",
          record.topic(),
          record.partition(),
          record.offset());
    }
    return stray;
  }
}
