// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.protocol.Internal;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.OffsetAndTimestamp;
import org.apache.kafka.common.TopicPartition;

/** Finds where to read the model topic for a version that was published at a given time. */
@Internal
public final class VersionOffsets {

  private VersionOffsets() {}

  /**
   * Kafka searches only the first file that reaches the time, even if its records are deleted. That
   * hides the copy of a kept version, which has the time of its original. A partition with deleted
   * records is therefore read from its start if the search finds nothing.
   *
   * @param ends the offsets for partitions that have no such record
   */
  public static Map<TopicPartition, Long> find(
      Consumer<?, ?> consumer, Map<TopicPartition, Long> times, Map<TopicPartition, Long> ends) {
    Map<TopicPartition, Long> offsets = new HashMap<>();
    Map<TopicPartition, OffsetAndTimestamp> found = consumer.offsetsForTimes(times);
    for (TopicPartition partition : times.keySet()) {
      if (found.get(partition) != null) {
        offsets.put(partition, found.get(partition).offset());
      } else {
        long start = consumer.beginningOffsets(List.of(partition)).get(partition);
        offsets.put(partition, start > 0 ? start : ends.get(partition));
      }
    }
    return offsets;
  }
}
