// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.protocol.avro.UnreadableRecordException;
import anabranch.protocol.json.JsonRecords;
import anabranch.protocol.message.SessionNote;
import anabranch.protocol.message.SiteNotice;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Optional;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.Header;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Collects the notices in announcement headers. Announcements repeat them, so it filters those. */
final class NoticeInbox {
  private static final Logger LOG = LoggerFactory.getLogger(NoticeInbox.class);

  /** Twice what one announcement can hold; a reader that never takes notices keeps no more. */
  private static final int CAPACITY = 800;

  /** As many as one poll returns. */
  private static final int MAX_ANNOUNCEMENTS = 500;

  /** Whether each recent notice has been taken, oldest first. */
  private final LinkedHashMap<SiteNotice, Boolean> recent = new LinkedHashMap<>();

  /** The session notes of recent announcements by sequence number, oldest first. */
  private final LinkedHashMap<Long, List<SessionNote>> sessions = new LinkedHashMap<>();

  Optional<SessionNote> sessionNote(long sequence, String clientId) {
    return sessions.getOrDefault(sequence, List.of()).stream()
        .filter(note -> note.clientId().equals(clientId))
        .findFirst();
  }

  void read(long sequence, ConsumerRecord<byte[], byte[]> announcement) {
    sessions.remove(sequence);
    Header header = announcement.headers().lastHeader(SiteNotice.HEADER);
    if (header == null) {
      return;
    }
    try {
      for (SiteNotice notice : JsonRecords.decodeNotices(header.value())) {
        Optional<SessionNote> note = SessionNote.of(notice);
        if (note.isPresent()) {
          sessions.computeIfAbsent(sequence, none -> new ArrayList<>()).add(note.get());
        } else if (notice.kind() != SiteNotice.Kind.BEST) {
          recent.putIfAbsent(notice, false);
        }
      }
    } catch (UnreadableRecordException e) {
      LOG.warn(
          "The notices at offset {} of {} cannot be read",
          announcement.offset(),
          announcement.topic(),
          e);
    }
    while (sessions.size() > MAX_ANNOUNCEMENTS) {
      sessions.remove(sessions.keySet().iterator().next());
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
