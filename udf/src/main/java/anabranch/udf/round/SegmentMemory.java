// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.protocol.model.Stage;
import java.io.Serializable;
import java.util.Comparator;
import java.util.List;

/**
 * What the segments take of the heap, unless the state backend keeps them on disk.
 *
 * @param parameterBytes for each parameter that is on the heap
 * @param largestStage the blocks of the largest round, if only a round's sums are on the heap and
 *     the values are in a temporary file; otherwise empty
 */
public record SegmentMemory(int parameterBytes, List<Integer> largestStage)
    implements Serializable {

  /** Fewer parameters outside a round, 32 MiB, are not worth a file. */
  private static final long LEAST_IDLE_PARAMETERS = 8 << 20;

  public SegmentMemory {
    largestStage = List.copyOf(largestStage);
  }

  /** For the job of a policy and a model. */
  public static SegmentMemory of(FederationPolicy policy, ModelManifest manifest) {
    List<Stage> stages = policy.schedule().stages(manifest);
    List<Integer> largest =
        stages.stream()
            .map(Stage::trainBlocks)
            .max(Comparator.comparingLong(blocks -> size(manifest, blocks)))
            .orElseThrow();
    return stages.size() > 1 && manifest.size() - size(manifest, largest) >= LEAST_IDLE_PARAMETERS
        ? new SegmentMemory(policy.sumBytes(), largest)
        : new SegmentMemory(policy.parameterBytes(manifest), List.of());
  }

  private static long size(ModelManifest manifest, List<Integer> blocks) {
    return blocks.stream().mapToLong(block -> manifest.blocks().get(block).size()).sum();
  }

  /** Whether the values are in a temporary file. */
  public boolean spills() {
    return !largestStage.isEmpty();
  }

  /** What these segments take at least, in bytes. */
  public long heapBytes(List<Segment> segments) {
    return parameterBytes
        * segments.stream()
            .filter(segment -> !spills() || largestStage.contains(segment.block()))
            .mapToLong(Segment::length)
            .sum();
  }
}
