// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Quantization.Value;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.Sparsification.Index;
import anabranch.udf.aggregation.optimizer.Adam;
import anabranch.udf.state.SpillFile;
import anabranch.udf.testkit.Models;
import java.io.IOException;
import java.util.HexFormat;
import java.util.List;
import java.util.function.IntPredicate;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.runtime.state.AbstractKeyedStateBackend;
import org.apache.flink.runtime.state.VoidNamespace;
import org.apache.flink.runtime.state.VoidNamespaceSerializer;
import org.apache.flink.runtime.state.hashmap.HashMapStateBackend;
import org.junit.jupiter.api.Test;

/** An aggregator that keeps its arrays in a file behaves as one that keeps them on the heap. */
class SpilledSegmentsTest {

  private static final EncodingSettings DOWNLINK =
      new EncodingSettings("top", Reference.DELTA, Index.RICE, Value.AFFINE, 4, 0.5);

  private AbstractKeyedStateBackend<Integer> state;

  @Test
  void versionsAreTheSameAndEitherKindRestoresTheOthersCheckpoint() throws Exception {
    List<String> onHeap = published(round -> false);

    assertThat(onHeap).hasSizeGreaterThanOrEqualTo(8).doesNotHaveDuplicates();
    assertThat(published(round -> true)).isEqualTo(onHeap);
    assertThat(published(round -> round % 4 < 2)).isEqualTo(onHeap);
  }

  private List<String> published(IntPredicate spills) throws Exception {
    try (LoadedSegment segment = new LoadedSegment(Backend::new, true)) {
      for (int round = 0; round < 8; round++) {
        if (round % 2 == 0) {
          segment.stage.spills = spills.test(round);
          segment.restore(segment.checkpoint());
          requireHeld(segment, "model", float[].class);
        }
        segment.begin(Reference.DELTA, DOWNLINK, new Adam(0.1, 0.9, 0.99, 1e-3), LoadedSegment.Q);
        segment.payload(round + 1, (float) Math.sin(round), (float) Math.cos(3 * round));
        segment.fold(round + 1, 10);
        segment.closeRound(round + 1, round + 1, round % 3 == 0);
        requireHeld(segment, "model", float[].class);
        requireHeld(segment, "moments", float[][].class);
      }
      return segment.stage.published.stream()
          .map(record -> HexFormat.of().formatHex(record.value()))
          .toList();
    }
  }

  private <T> void requireHeld(LoadedSegment segment, String name, Class<T> type) throws Exception {
    state.setCurrentKey(
        new SegmentPlacement(Models.MANIFEST.segments().size()).key(LoadedSegment.SEGMENT));
    Object held =
        state
            .getPartitionedState(
                VoidNamespace.INSTANCE,
                VoidNamespaceSerializer.INSTANCE,
                new ValueStateDescriptor<>(name, FlinkPlaces.checked(type)))
            .value();
    assertThat(held).isInstanceOf(segment.stage.spills ? SpillFile.Value.class : type);
  }

  /** Gives the test the state of a guarded operator. */
  private final class Backend extends HashMapStateBackend {
    private static final long serialVersionUID = 1L;

    @Override
    @SuppressWarnings("unchecked")
    public <K> AbstractKeyedStateBackend<K> createKeyedStateBackend(
        KeyedStateBackendParameters<K> parameters) throws IOException {
      AbstractKeyedStateBackend<K> created = super.createKeyedStateBackend(parameters);
      state = (AbstractKeyedStateBackend<Integer>) created;
      return created;
    }
  }
}
