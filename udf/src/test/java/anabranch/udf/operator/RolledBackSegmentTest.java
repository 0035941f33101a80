// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.codec.Reference;
import anabranch.udf.aggregation.optimizer.ControlVariate;
import anabranch.udf.message.Order;
import anabranch.udf.testkit.UpdateBuilder;
import org.junit.jupiter.api.Test;

class RolledBackSegmentTest {
  @Test
  void undoneUpdateDoesNotReturnThroughTheControlVariate() throws Exception {
    try (LoadedSegment segment = new LoadedSegment()) {
      segment.begin(Reference.DELTA, null, new ControlVariate(1, 0.99), LoadedSegment.Q);
      segment.payload(1, 1000, -1000);
      segment.fold(1, 1);
      segment.closeRound(1, 1);

      segment.payload(2, 3, 4);
      segment.stage.order(
          new Order.RollBack(
              LoadedSegment.SEGMENT, segment.nextOrder(), UpdateBuilder.id(2), true));
      segment.payload(3, 0.5f, 0.25f);
      segment.fold(3, 1);
      segment.closeRound(2, 3);

      assertThat(segment.values(1)).containsExactly(3.5f, 4.25f);
    }
  }
}
