// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalStateException;

import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Segmenter.BlockShape;
import anabranch.protocol.model.Segmenter.TensorShape;
import anabranch.udf.round.SegmentMemory;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Two subtasks in one TaskManager, each with half of a model of 80 MiB parameters. */
class HeapOfSegmentsTest {

  private static final long GIB = 1 << 30;

  private static final ModelManifest LARGE =
      Segmenter.manifest(
          "large",
          Map.of(),
          4,
          List.of(
              new BlockShape(
                  "all", List.of(new TensorShape("weights", List.of(80 << 20), Role.PARAMETER)))),
          List.of());

  private static final SegmentMemory MEMORY = new SegmentMemory(12, List.of());
  private static final List<Segment> FIRST = LARGE.segments().subList(0, 320);
  private static final List<Segment> SECOND = LARGE.segments().subList(320, 640);

  @Test
  void modelThatDoesNotFitIsRefusedWithTheHeapThatWouldDo() {
    try (HeapOfSegments first = HeapOfSegments.take(LARGE, FIRST, MEMORY, GIB * 9 / 10)) {
      assertThat(first).isNotNull();
      assertThatIllegalStateException()
          .isThrownBy(() -> HeapOfSegments.take(LARGE, SECOND, MEMORY, GIB * 9 / 10))
          .withMessageContaining("take at least 960 MiB of this TaskManager's heap, which has 922")
          .withMessageContaining("taskmanager.memory.task.heap.size to 1920 MiB or more")
          .withMessageContaining("rocksdb");
    }
  }

  @Test
  void heapIsFreeAgainWhenASubtaskHasEnded() {
    for (int attempt = 0; attempt < 3; attempt++) {
      try (HeapOfSegments first = HeapOfSegments.take(LARGE, FIRST, MEMORY, GIB);
          HeapOfSegments second = HeapOfSegments.take(LARGE, SECOND, MEMORY, GIB)) {
        assertThat(first).isNotSameAs(second);
      }
    }
  }
}
