// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.client.link.Bandwidth;
import anabranch.client.link.BandwidthLimiter;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.LegacyFingerprints;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.legacy.LegacyReports;
import anabranch.protocol.message.RoundReport;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;

/**
 * Reads round reports: the newest that are there, or each as it comes. Not safe for several
 * threads.
 */
public final class RoundReportReader implements AutoCloseable {

  private final KafkaConsumer<byte[], byte[]> consumer;
  private final CloseOptions closing;
  private final TopicPartition partition;

  /** A reader that begins with the first report. */
  public RoundReportReader(KafkaConnection connection, Topics topics) {
    partition = new TopicPartition(topics.rounds(), 0);
    consumer = connection.openConsumer();
    closing = connection.closing();
    consumer.assign(List.of(partition));
    consumer.seekToBeginning(List.of(partition));
  }

  /**
   * The newest reports, oldest first; {@link #poll} goes on behind them.
   *
   * @param count how many at most
   * @throws org.apache.kafka.common.KafkaException if the topic is missing or cannot be read
   */
  public List<RoundReport> newest(int count) {
    return TopicTail.read(consumer, partition, count, new BandwidthLimiter(Bandwidth.UNLIMITED))
        .stream()
        .map(record -> decode(record.value()))
        .toList();
  }

  /**
   * The reports that have come since the last call, in order.
   *
   * @param patience how long to wait for one, at most
   */
  public List<RoundReport> poll(Duration patience) {
    List<RoundReport> reports = new ArrayList<>();
    for (ConsumerRecord<byte[], byte[]> record : consumer.poll(patience)) {
      reports.add(decode(record.value()));
    }
    return reports;
  }

  private static RoundReport decode(byte[] value) {
    return LegacyFingerprints.match(value)
        ? LegacyReports.decode(value)
        : JsonRecords.decodeRoundReport(value);
  }

  @Override
  public void close() {
    consumer.close(closing);
  }
}
