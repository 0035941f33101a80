// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.client.link.TransferObserver;
import anabranch.client.link.TransferProgress;
import anabranch.client.link.TransferProgress.Direction;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.model.FrozenBlocks;
import anabranch.protocol.model.ModelManifest;
import java.util.BitSet;
import java.util.EnumSet;
import java.util.Set;
import java.util.function.DoubleSupplier;
import java.util.function.LongConsumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Follows a participant's downloads and uploads: shows their progress, reports it to the job, and
 * warns of a link that is too slow for the deadline. Times are in seconds.
 */
final class Transfers implements TransferObserver {

  /** After this time a rate is trusted. */
  static final double MEASURE_SECONDS = 10;

  private static final Logger LOG = LoggerFactory.getLogger(Participant.class);
  private static final double LINE_SECONDS = 30;
  static final int REPORTS_PER_DEADLINE = 4;
  private static final double MARGIN = 1.25;

  private final LongConsumer report;
  private final ParticipantListener listener;
  private final RetryBackoff backoff;
  private final DoubleSupplier clock;
  private final Set<Direction> warned = EnumSet.noneOf(Direction.class);

  private Plan plan;
  private ModelManifest manifest;
  private Transfer current;
  private double openedAt;
  private double reportedAt;
  private double shownAt;
  private double downloadedAt;
  private double trainingSeconds;

  /** Of the latest download, which the next version will need again. */
  private double downloadSeconds;

  /**
   * @param report tells the job that a transfer for the plan with this id is advancing
   */
  Transfers(
      LongConsumer report,
      ParticipantListener listener,
      RetryBackoff backoff,
      DoubleSupplier clock) {
    this.report = report;
    this.listener = listener;
    this.backoff = backoff;
    this.clock = clock;
  }

  /** Names the plan that the participant is answering from now on, or null. */
  void follow(Plan next) {
    if (next != null && plan != null && next.planId() == plan.planId()) {
      return;
    }
    if (current != null) {
      // The round has closed during the transfer.
      warnIfSlow();
    }
    plan = next;
    current = null;
    warned.clear();
    openedAt = clock.getAsDouble();
    reportedAt = openedAt;
    downloadedAt = openedAt;
  }

  void beginDownload(ModelManifest model) {
    manifest = model;
    begin(Direction.DOWNLOAD);
  }

  /** Returns how long the download took, or 0 if everything was cached. */
  double endDownload() {
    Transfer download = current;
    current = null;
    downloadedAt = clock.getAsDouble();
    if (!download.hasRecords()) {
      return 0;
    }
    TransferProgress progress = download.progress();
    downloadSeconds = progress.bytes() / progress.bytesPerSecond();
    if (download.elapsedSeconds() >= reportSeconds()) {
      // Training then has the whole deadline.
      report();
    }
    return download.elapsedSeconds();
  }

  /** An upload begins or continues. */
  void uploading() {
    if (current == null || current.isDownload()) {
      begin(Direction.UPLOAD);
      trainingSeconds = clock.getAsDouble() - downloadedAt;
      reportIfDue();
    }
  }

  void uploaded() {
    current = null;
  }

  private void begin(Direction direction) {
    current = new Transfer(direction, clock);
    shownAt = clock.getAsDouble();
  }

  @Override
  public void receiving() {
    if (current != null) {
      reportIfDue();
    }
  }

  @Override
  public void advanced(long bytes, long remainingBytes) {
    if (current == null) {
      return;
    }
    current.advance(bytes, remainingBytes);
    if (current.isDownload()) {
      // The job sees the parts of an upload.
      reportIfDue();
    }
    if (remainingBytes > 0 && clock.getAsDouble() >= shownAt + LINE_SECONDS) {
      shownAt = clock.getAsDouble();
      listener.transferring(plan, current.progress());
    }
    if (current.measuredSeconds() >= measureSeconds()) {
      warnIfSlow();
    }
  }

  @Override
  public boolean interrupted(RuntimeException cause) {
    if (current == null) {
      return false;
    }
    current.interrupt();
    backoff.stalled(cause);
    return current.isDownload()
        && current.hasRecords()
        && clock.getAsDouble() < openedAt + limitSeconds();
  }

  private void reportIfDue() {
    if (clock.getAsDouble() >= reportedAt + reportSeconds()) {
      report();
    }
  }

  private void report() {
    if (isExtensible()) {
      reportedAt = clock.getAsDouble();
      report.accept(plan.planId());
    }
  }

  private boolean isExtensible() {
    return PlanExtras.maxDeadlineMillis(plan) > 0;
  }

  private double limitSeconds() {
    return Math.max(plan.durationMillis(), PlanExtras.maxDeadlineMillis(plan)) / 1e3;
  }

  private double reportSeconds() {
    return plan.durationMillis() / 1e3 / REPORTS_PER_DEADLINE;
  }

  /** A short deadline leaves less time to measure, but a transfer of a moment is never to blame. */
  private double measureSeconds() {
    return Math.max(2, Math.min(MEASURE_SECONDS, reportSeconds()));
  }

  private void warnIfSlow() {
    TransferProgress progress = current.progress();
    if (!current.hasRecords() || warned.contains(progress.direction())) {
      return;
    }
    double seconds = progress.totalSeconds();
    double needed =
        current.isDownload()
            ? seconds + uploadBytes() / progress.bytesPerSecond()
            : downloadSeconds + trainingSeconds + seconds;
    if (needed <= limitSeconds() || seconds < measureSeconds()) {
      return;
    }
    warned.add(progress.direction());
    String fixedKey = plan.evaluates() ? "evaluation.deadline" : "round.deadline";
    String key = isExtensible() ? "round.max-deadline" : fixedKey;
    String advice =
        ("the link is too slow: %s takes %s. A round needs %s %s, but %s is %s. Ask the operator"
                + " to set %s to at least %s, or to compress with %s")
            .formatted(
                progress.describeWhole(),
                duration(seconds),
                duration(needed),
                current.isDownload()
                    ? "with the upload, not counting training"
                    : "with download and training",
                key,
                duration(limitSeconds()),
                key,
                duration(MARGIN * needed),
                current.isDownload() ? "downlink.preset" : "encoding.preset");
    LOG.warn("round {}: {}", plan.round(), advice);
    listener.tooSlow(plan, advice);
  }

  /** Estimates an update's size from its values alone. */
  private double uploadBytes() {
    BitSet frozen = FrozenBlocks.of(manifest);
    long elements =
        plan.assignment().trainBlocks().stream()
            .filter(block -> !frozen.get(block))
            .mapToLong(block -> manifest.blocks().get(block).size())
            .sum();
    return elements
        * plan.encoding().sparsification().fraction()
        * plan.encoding().quantization().bits()
        / Byte.SIZE;
  }

  /** Rounds a duration up, and formats it as a configuration value. */
  private static String duration(double seconds) {
    return seconds < 600 ? (long) Math.ceil(seconds) + "s" : (long) Math.ceil(seconds / 60) + "min";
  }
}
