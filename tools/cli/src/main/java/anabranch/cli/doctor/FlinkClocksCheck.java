// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import java.time.Duration;
import java.util.Comparator;
import java.util.List;

/**
 * Whether the clocks of Flink's machines agree. When the job moves to one whose clock is behind, a
 * round goes on where it stood, but Flink's timers ring as much later: until then the job acts only
 * when a client says something.
 */
final class FlinkClocksCheck implements Check {

  @Override
  public String name() {
    return "flink clocks";
  }

  @Override
  public Finding examine(Examination examination) throws NotCheckedException {
    List<ProcessView> processes = examination.flink().processes();
    Duration tolerance = ClockOffset.tolerance(examination.config().round().deadline());
    Problems problems = new Problems();
    for (ProcessView process : processes) {
      if (process.clock().certain() > tolerance.toMillis()) {
        problems.warning(
            "%s ahead of this machine, more than a twentieth of round.deadline"
                .formatted(process.clock()),
            "synchronize the clocks with NTP; after a move to a slow clock, the job may miss"
                + " a deadline until a client sends a record");
      }
    }
    return problems.orOk(
        name(),
        "offsets from this machine's clock: %s; largest of %d TaskManagers: %s"
            .formatted(
                processes.get(0).clock(),
                processes.size() - 1,
                processes.stream()
                    .skip(1)
                    .map(ProcessView::clock)
                    .max(Comparator.comparingLong(ClockOffset::farthest))
                    .orElseThrow()));
  }
}
