// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import static anabranch.udf.testkit.PolicyBuilder.policy;
import static org.assertj.core.api.Assertions.assertThat;

import anabranch.udf.stage.StageSchedule;
import anabranch.udf.testkit.ControlPlane;
import anabranch.udf.testkit.ControlPlane.Snapshot;
import java.time.Duration;
import java.util.HashSet;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** What must not grow with the square of a fleet, or with all of it at every snapshot. */
class LargeFleetTest {

  private static final long MEBIBYTE = 1 << 20;

  /** A search through all of them at each check-in would visit hundreds of pages each time. */
  @Test
  void checkInsThatFitNoStageCostNoMoreTheMoreThereAre() {
    ControlPlane plane =
        ControlPlane.loaded(
            policy()
                .cohort(2)
                .requiredMemory(4 * MEBIBYTE, 2 * MEBIBYTE, 3 * MEBIBYTE)
                .schedule(StageSchedule.Order.SEQUENTIAL, 1, StageSchedule.Unfit.SKIP)
                .build());

    CountingMap<?, ?> pages = CountingMap.replacing(plane.state().registry, "pages");
    long clients = 20_000;
    for (int client = 0; client < clients; client++) {
      plane.checkIn("small-" + client, ControlPlane.SAMPLES, MEBIBYTE);
    }

    assertThat(pages.visits()).isBetween(clients, 10 * clients);
    assertThat(plane.output.drafts).isEmpty();
    plane.checkIn("a", ControlPlane.SAMPLES, 2 * MEBIBYTE);
    plane.checkIn("b", ControlPlane.SAMPLES, 2 * MEBIBYTE);

    assertThat(plane.plan().cohort()).containsExactly("a", "b");
    assertThat(plane.plan().assignment().stage()).isEqualTo(2);
  }

  @Test
  void snapshotWritesAnewOnlyWhatHasChanged() {
    ControlPlane plane = ControlPlane.loaded(policy().cohort(2).minAvailable(20_000).build());
    for (int client = 0; client < 10_000; client++) {
      plane.checkIn("client-" + client);
    }
    Snapshot before = plane.snapshot();
    plane.checkIn("client-77", 5);
    plane.leave("client-78");
    Snapshot after = plane.snapshot();

    assertThat(before.clients()).hasSizeBetween(156, 400);
    assertThat(after.clients().keySet()).isEqualTo(before.clients().keySet());
    assertThat(after.clients().values().stream().filter(page -> !isIn(before, page)))
        .as("they are neighbours")
        .hasSizeBetween(1, 2);
    assertThat(after.state().length()).as("without the clients").isLessThan(1_000);
  }

  /** Clients repeat themselves, since the job might have forgotten them. */
  @Test
  void checkInThatSaysNothingNewChangesNoState() {
    ControlPlane plane = ControlPlane.loaded(policy().cohort(2).minAvailable(2_000).build());
    for (int client = 0; client < 1_000; client++) {
      plane.checkIn("client-" + client);
    }
    Snapshot before = plane.snapshot();
    for (int client = 0; client < 1_000; client++) {
      plane.checkIn("client-" + client);
    }

    assertThat(plane.snapshot().clients().values()).allMatch(page -> isIn(before, page));
  }

  private static boolean isIn(Snapshot snapshot, Object page) {
    return snapshot.clients().values().stream().anyMatch(each -> each == page);
  }

  @Test
  void clientsComeAndGoAndAreTheSameAfterEveryRestart() {
    int fleet = 3_000;
    ControlPlane plane = ControlPlane.loaded(policy().cohort(fleet).minAvailable(fleet).build());
    Set<String> there = new HashSet<>();
    Random random = new Random(8);
    for (int step = 0; step < 20_000; step++) {
      String client = "client-" + random.nextInt(2 * fleet);
      // Twice as many come as go, then the other way round; at no time all are there.
      boolean comes = random.nextInt(3) < (step / 4_000 % 2 == 0 ? 2 : 1);
      if (comes && there.size() < fleet - 1) {
        there.add(client);
        plane.checkIn(client);
      } else {
        there.remove(client);
        plane.leave(client);
      }
      if (step % 500 == 0) {
        plane.restart(Duration.ofMillis(1));
      }
      assertThat(plane.gauges().get("clientsCheckedIn").get()).isEqualTo(there.size());
    }
    for (int client = 0; there.size() < fleet; client++) {
      there.add("client-" + client);
      plane.checkIn("client-" + client);
    }

    there.forEach(plane::answer);
    assertThat(plane.lastReport().cohort().clientIds()).containsExactlyInAnyOrderElementsOf(there);
  }
}
