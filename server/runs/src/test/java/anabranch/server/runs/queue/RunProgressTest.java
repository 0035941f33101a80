// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.runs.queue.RunProgress.Observation;
import anabranch.server.runs.store.SiteState;
import anabranch.server.runs.watch.Watch.Job;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** When a run of two sites gives way. */
class RunProgressTest {
  private static final SiteState RUNNING = SiteState.of(SiteState.Kind.RUNNING);
  private static final SiteState READY = SiteState.of(SiteState.Kind.READY);
  private static final Map<String, Long> NOBODY = Map.of();
  private static final Map<String, Long> EAST = Map.of("east", 0L);
  private static final Map<String, Long> BOTH = Map.of("east", 0L, "west", 1L);

  private final RunProgress progress = new RunProgress();

  private static Observation seen(Job job, SiteState west, Map<String, Long> checkIns) {
    return new Observation(job, false, Map.of("east", RUNNING, "west", west), 2, checkIns);
  }

  private static Observation withoutWest() {
    SiteState offline = SiteState.of(SiteState.Kind.OFFLINE);
    return new Observation(Job.BUSY, true, Map.of("east", RUNNING, "west", offline), 2, BOTH);
  }

  private boolean givesWayWithin(int minutes, Observation seen) {
    for (int step = 0; step < minutes * 6 && !progress.isStalled(); step++) {
      progress.observe(seen, Duration.ofSeconds(10));
    }
    return progress.isStalled();
  }

  /** Returns the whole minutes that a new turn lasts. */
  private int turnOf(Observation seen) {
    progress.beginTurn(List.of());
    int minutes = 0;
    while (minutes < 10_000 && !givesWayWithin(1, seen)) {
      minutes++;
    }
    return minutes;
  }

  @Test
  void runKeepsItsSlotWhileASiteIsLoading() {
    assertThat(givesWayWithin(20, seen(Job.WITHOUT_ROUND, RUNNING, NOBODY))).isFalse();
    assertThat(givesWayWithin(20, seen(Job.WITHOUT_ROUND, RUNNING, EAST))).isFalse();
    assertThat(progress.awaited()).isEqualTo(Map.of("west", SiteState.of(SiteState.Kind.LOADING)));

    assertThat(givesWayWithin(1, seen(Job.WITHOUT_ROUND, RUNNING, BOTH))).isFalse();
    assertThat(givesWayWithin(600, seen(Job.BUSY, RUNNING, BOTH))).isFalse();
    assertThat(progress.awaited()).isEmpty();
  }

  @Test
  void runThatGaveWayGetsMoreTimeUntilItCompletesARound() {
    Observation loading = seen(Job.WITHOUT_ROUND, RUNNING, NOBODY);
    assertThat(List.of(turnOf(loading), turnOf(loading), turnOf(loading)))
        .containsExactly(60, 120, 240);

    progress.observe(seen(Job.BUSY, RUNNING, BOTH), Duration.ZERO);
    progress.completeRound();
    assertThat(turnOf(loading)).isEqualTo(60);
  }

  @Test
  void slowJobGetsMoreTimeUpToALimit() {
    List<Integer> turns = new ArrayList<>();
    for (long turn = 0; turn < 6; turn++) {
      turns.add(turnOf(seen(Job.WITHOUT_ROUND, RUNNING, Map.of("east", turn, "west", turn))));
    }
    assertThat(turns).containsExactly(1, 2, 4, 8, 16, 16);
  }

  @Test
  void sitesLoadAgainAtTheNextTurnEvenIfFailedRoundsPauseTheJob() {
    assertThat(turnOf(withoutWest())).isEqualTo(1);

    progress.beginTurn(List.of());
    assertThat(givesWayWithin(20, seen(Job.PAUSED, RUNNING, BOTH))).isFalse();
    assertThat(givesWayWithin(2, seen(Job.PAUSED, RUNNING, Map.of("east", 2L, "west", 3L))))
        .isTrue();
  }

  @Test
  void siteThatHasKeptItsProcessIsNotLoading() {
    progress.observe(seen(Job.BUSY, RUNNING, BOTH), Duration.ZERO);
    progress.beginTurn(List.of("east"));
    progress.observe(seen(Job.BUSY, RUNNING, BOTH), Duration.ZERO);

    assertThat(progress.awaited()).containsOnlyKeys("west");
  }

  @Test
  void runThatCompletesRoundsWithoutASiteKeepsItsSlot() {
    for (int round = 0; round < 5; round++) {
      assertThat(givesWayWithin(1, seen(Job.BUSY, READY, EAST))).isFalse();
      progress.completeRound();
    }
  }

  @Test
  void absentSiteOrFailingJobEndsEveryTurnAfterAMinute() {
    for (int turn = 0; turn < 3; turn++) {
      assertThat(turnOf(withoutWest())).isEqualTo(1);
      assertThat(turnOf(seen(Job.FAILING, RUNNING, NOBODY))).isEqualTo(1);
    }
  }

  @Test
  void runGivesUpItsSitesIfAnotherHasNoSlotForIt() {
    for (Job job : List.of(Job.WITHOUT_ROUND, Job.BUSY)) {
      assertThat(turnOf(seen(job, READY, Map.of("east", (long) job.ordinal())))).isEqualTo(1);
      assertThat(progress.isCrowdedOut()).isTrue();
      assertThat(progress.awaited().toString()).isEqualTo("{west=no free slot yet}");
    }
  }

  @Test
  void siteThatKeepsRestartingDoesNotPassForLoading() {
    for (int restart = 0; restart < 7; restart++) {
      assertThat(progress.isStalled()).isFalse();
      progress.observe(seen(Job.WITHOUT_ROUND, RUNNING, EAST), Duration.ofSeconds(5));
      progress.observe(withoutWest(), Duration.ofSeconds(10));
    }
    assertThat(progress.isStalled()).isTrue();
  }
}
