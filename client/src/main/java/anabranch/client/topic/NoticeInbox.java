// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.SiteNotice;
import java.util.LinkedHashMap;
import java.util.List;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.Header;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Collects the notices in announcement headers. Announcements repeat them, so it filters those. */
final class NoticeInbox {
  private static final Logger LOG = LoggerFactory.getLogger(NoticeInbox.class);

  /** Twice what one announcement can hold; a reader that never takes notices keeps no more. */
  private static final int CAPACITY = 800;

  /** Whether each recent notice has been taken, oldest first. */
  private final LinkedHashMap<SiteNotice, Boolean> recent = new LinkedHashMap<>();

  void read(ConsumerRecord<byte[], byte[]> announcement) {
    Header header = announcement.headers().lastHeader(SiteNotice.HEADER);
    if (header == null) {
      return;
    }
    try {
      JsonRecords.decodeNotices(header.value())
          .forEach(notice -> recent.putIfAbsent(notice, false));
    } catch (UnreadableRecordException e) {
      LOG.warn(
          "The notices at offset {} of {} cannot be read",
          announcement.offset(),
          announcement.topic(),
          e);
    }
    while (recent.size() > CAPACITY) {
      recent.remove(recent.keySet().iterator().next());
    }
  }

  List<SiteNotice> take() {
    List<SiteNotice> fresh =
        recent.keySet().stream().filter(notice -> !recent.get(notice)).toList();
    fresh.forEach(notice -> recent.put(notice, true));
    return fresh;
  }
}
