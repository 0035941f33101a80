// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.protocol.Internal;
import anabranch.server.runs.store.Provenance;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.SiteState;
import anabranch.server.runs.store.SiteState.Kind;

/**
 * What the server knows of a site or an unmasking server.
 *
 * @param isEnrolled in the role in which a run has it
 * @param hasEnrolledKey whether a site's enrolled key has signed the one that it reports
 * @param isOverdue whether it has missed a heartbeat, which is known before it counts as offline
 * @param runsTwice whether two of its processes are running, as with a copy of its folder
 */
@Internal
public record Member(
    String name,
    boolean isEnrolled,
    boolean hasEnrolledKey,
    boolean isOnline,
    boolean isOverdue,
    boolean runsTwice,
    Outbox report) {

  /** Whether it still reports its failure from before the run was resumed. */
  public boolean isOutdatedIn(Run run) {
    SiteState reported = report.runs().get(run.definition().uid());
    return run.status().outdated().contains(name)
        && (!isEnrolled || reported != null && reported.is(Kind.FAILED));
  }

  /** What it has reported about a run, unless it is revoked or has gone silent. */
  public SiteState stateIn(Run run) {
    boolean isSite = run.definition().sites().contains(name);
    SiteState reported = report.runs().get(run.definition().uid());
    if (!isEnrolled) {
      return SiteState.of(Kind.REVOKED);
    }
    if (holdsUp(reported)) {
      return SiteState.RUNS_TWICE;
    }
    if (isOutdatedIn(run)) {
      return SiteState.of(isOnline ? Kind.UNANSWERED : Kind.OFFLINE);
    }
    if (reported == null) {
      // A site's last report may have expired, but it may still need the final model.
      boolean hasExpired = isSite && report == Outbox.EMPTY && run.status().startedAt() != null;
      if (hasExpired) {
        return SiteState.of(Kind.OFFLINE);
      }
      return isOnline ? SiteState.of(Kind.UNANSWERED) : SiteState.absent(report != Outbox.EMPTY);
    }
    if (isSite && !hasEnrolledKey) {
      return SiteState.of(
          Kind.WAITING, "its key is not the enrolled one, so it needs its newest invitation");
    }
    return reported.is(Kind.FAILED, Kind.FINISHED) || isOnline
        ? reported
        : SiteState.of(Kind.OFFLINE);
  }

  private boolean holdsUp(SiteState reported) {
    return runsTwice && isOnline && (reported == null || !reported.is(Kind.FINISHED));
  }

  /** Null until it has reported what it uses in the run. */
  public Provenance provenanceIn(Run run) {
    String uid = run.definition().uid();
    SiteState state = report.runs().get(uid);
    if (holdsUp(state) && run.status().outcome() == null) {
      return report.provenance().getOrDefault(uid, Provenance.of(null)).afterRunningTwice();
    }
    boolean isUnstated =
        report.release() == null
            && state != null
            && state.is(Kind.RUNNING, Kind.FINISHED)
            && !run.status().provenance().containsKey(name);
    return report.provenance().getOrDefault(uid, isUnstated ? Provenance.of("0.3") : null);
  }
}
