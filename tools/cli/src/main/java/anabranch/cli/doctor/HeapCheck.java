// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import anabranch.protocol.model.ModelManifest;
import anabranch.udf.round.SegmentMemory;
import com.fasterxml.jackson.databind.JsonNode;

/**
 * Whether the model, its sums and what the server optimizer keeps fit into the heaps of the
 * TaskManagers, with as much again to work in.
 */
final class HeapCheck implements Check {

  private static final double MEBIBYTE = 1 << 20;
  private static final int COMFORT = 2;

  @Override
  public String name() {
    return "heap";
  }

  @Override
  public Finding examine(Examination examination) throws NotCheckedException {
    long heap = 0;
    for (JsonNode taskManager : examination.flink().taskManagers()) {
      // What Flink calls free is the most that the JVM may have.
      heap += taskManager.path("hardware").path("freeMemory").asLong();
    }
    if (heap == 0) {
      throw new NotCheckedException("there is no TaskManager yet");
    }
    ModelManifest manifest = RoundsKeptCheck.manifest(examination);
    long state =
        SegmentMemory.of(examination.config().policy(), manifest).heapBytes(manifest.segments());
    String found =
        "the model and its sums need %,.0f MiB; the TaskManagers have %,.0f MiB of heap in total"
            .formatted(state / MEBIBYTE, heap / MEBIBYTE);
    String advice =
        "provide at least %,.0f MiB with taskmanager.memory.task.heap.size or more"
            + " TaskManagers, or set state.backend.type: rocksdb"
                .formatted(Math.ceil(COMFORT * state / MEBIBYTE));
    Problems problems = new Problems();
    if (state > heap) {
      problems.failed(found, advice);
    } else if (COMFORT * state > heap) {
      problems.warning(found, advice);
    }
    return problems.orOk(name(), found);
  }
}
