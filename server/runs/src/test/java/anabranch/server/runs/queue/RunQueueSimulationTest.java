// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.Test;

/** Plays the real queue against simulated sites, Flink, researchers and crashes. */
class RunQueueSimulationTest {
  private static final int HISTORIES = Integer.getInteger("histories", 2_000);

  @Test
  void everyRunnableRunFinishesAndNoneIsLostOrShownToOthers() {
    Set<String> seen = new HashSet<>();
    for (int seed = 0; seed < HISTORIES; seed++) {
      new History(seed, seen).play();
    }

    assertThat(seen)
        .as("what the histories have reached")
        .contains("SUBMITTING", "PAUSED", "ENDING", "FINISHED", "STOPPED", "SUSPENDED", "REFUSED")
        .contains("AWAITING_SITES", "AWAITING_SLOT", "DRAINED", "RESTARTING", "SITES_LOADING")
        .contains("JOB_FAILING", "JOB_FAILED", "SITES_LOST", "DELETED", "a failed start");
  }
}
