// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.client.link.BandwidthLimiter;
import anabranch.protocol.Topics;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RunStart;
import anabranch.protocol.privacy.ModelKey;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;

/** Reads what identifies the run of the federation that is on the topics now. */
public final class RunStartReader {

  private RunStartReader() {}

  /**
   * Reads the manifest record that an announcement names.
   *
   * @throws ModelIncompleteException if the record is not on the model topic
   */
  public static RunStart read(
      KafkaConnection connection,
      Topics topics,
      BandwidthLimiter downlink,
      Announcement announcement) {
    KafkaConsumer<byte[], byte[]> consumer = connection.openSparingConsumer();
    try {
      ConsumerRecord<byte[], byte[]> manifest =
          new BlockReader(consumer, topics.model(), downlink, ModelKey.NONE)
              .manifestRecord(announcement.manifest());
      return RunStart.of(
          manifest.timestamp(),
          manifest.headers().lastHeader(RunStart.RESTORED) != null,
          announcement);
    } finally {
      consumer.close(KafkaConnection.CLOSE);
    }
  }
}
