// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class FaultTest {

  private static final int SITES = 7;
  private static final int ROUNDS = 20;

  private static List<Fault> plan(OutageSystem system, long seed) {
    return plan(system, seed, 3, false);
  }

  private static List<Fault> plan(OutageSystem system, long seed, int kills, boolean harsh) {
    return Fault.plan(
        new OutageSettings(system, SITES, 1, ROUNDS, 1, 5, seed, "hashmap", kills, harsh));
  }

  @Test
  void everyLineIsCutOnceAndOneOfEachKindOfProcessIsKilled() {
    for (long seed = 0; seed < 100; seed++) {
      List<Fault> faults = plan(OutageSystem.ANABRANCH, seed);

      assertThat(faults)
          .filteredOn(fault -> fault.kind() == Event.Kind.CUT)
          .extracting(Fault::site)
          .containsExactlyInAnyOrderElementsOf(IntStream.rangeClosed(1, SITES).boxed().toList());
      assertThat(faults)
          .extracting(Fault::kind)
          .contains(
              Event.Kind.SITE_KILLED, Event.Kind.TASK_MANAGER_KILLED, Event.Kind.JOB_MANAGER_KILLED)
          .hasSize(SITES + 3);
      assertThat(faults).extracting(Fault::moment).allMatch(at -> at >= 1 && at < ROUNDS - 1);
    }
  }

  @Test
  void manyKillsAreSharedByAllKindsOfProcesses() {
    List<Event.Kind> kinds =
        plan(OutageSystem.ANABRANCH, 1, 200, false).stream().map(Fault::kind).toList();

    for (Event.Kind kind :
        List.of(
            Event.Kind.SITE_KILLED,
            Event.Kind.TASK_MANAGER_KILLED,
            Event.Kind.JOB_MANAGER_KILLED,
            Event.Kind.BROKER_KILLED)) {
      assertThat(kinds).filteredOn(kind::equals).hasSize(50);
    }
  }

  @Test
  void anotherSystemMeetsTheSameCuts() {
    assertThat(plan(OutageSystem.ANABRANCH, 4)).containsAll(plan(OutageSystem.FLARE, 4, 200, true));
  }
}
