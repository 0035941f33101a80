// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.client.link.BandwidthLimiter;
import anabranch.client.state.ClientState;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.RunStartReader;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.RunStart;
import anabranch.protocol.storage.Restores;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Hands out announcements only once the client's state is known to belong to their run. */
final class RunFollower {

  private static final Logger LOG = LoggerFactory.getLogger(Participant.class);

  private final ParticipantSettings settings;
  private final ClientState state;
  private final BandwidthLimiter downlink;
  private final ParticipantListener listener;

  /** Kept while the manifest cannot be read, because the reader returns them only once. */
  private List<Announcement> heldBack = List.of();

  /** Of the announcement that was handed out last, -1 before the first. */
  private long sequence = -1;

  private RunStart start;
  private boolean outdated;

  RunFollower(
      ParticipantSettings settings,
      ClientState state,
      BandwidthLimiter downlink,
      ParticipantListener listener) {
    this.settings = settings;
    this.state = state;
    this.downlink = downlink;
    this.listener = listener;
  }

  /** Returns the new announcements, or none if this follower is {@link #isOutdated outdated}. */
  List<Announcement> poll(AnnouncementReader plans, Duration patience) {
    heldBack = Stream.concat(heldBack.stream(), plans.poll(patience).stream()).toList();
    if (heldBack.isEmpty()) {
      return heldBack;
    }
    Announcement newest = heldBack.get(heldBack.size() - 1);
    outdated =
        sequence < 0
            ? startsAfresh(newest)
            : heldBack.stream().anyMatch(each -> Restores.follows(each.sequence(), sequence));
    if (!outdated && state.pending().isPresent()) {
      // A restore to before the update's receipt must be detected.
      state.enterRun(start, newest);
    }
    List<Announcement> news = outdated ? List.of() : heldBack;
    heldBack = List.of();
    sequence = newest.sequence();
    return news;
  }

  /**
   * Whether the federation may have been replaced by a new one or restored. Nothing that the
   * participant holds in memory is valid then, and it has to connect again with a new follower.
   */
  boolean isOutdated() {
    return outdated;
  }

  private boolean startsAfresh(Announcement newest) {
    // State in memory cannot be from before this process, so its sequence number is enough.
    start =
        settings.state() == null
            ? RunStart.UNKNOWN
            : RunStartReader.read(settings.connection(), settings.topics(), downlink, newest);
    if (state.belongsTo(start, newest)) {
      boolean restored = state.followRestore(newest);
      state.enterRun(start, newest);
      if (restored) {
        LOG.warn(
            "{}: the server was restored from a backup. Residuals and any pending update are"
                + " dropped; personal models and the spent privacy budget are kept",
            settings.clientId());
      }
      return restored;
    }
    Optional<Path> moved = state.startAfresh();
    state.enterRun(start, newest);
    LOG.warn(
        "{} starts with empty state in a new federation with an old name{}",
        settings.clientId(),
        moved.map(path -> "; the earlier state is in " + path).orElse(""));
    listener.startedAfresh(moved);
    return true;
  }
}
