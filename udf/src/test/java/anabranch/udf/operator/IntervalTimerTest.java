// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.apache.flink.streaming.runtime.tasks.TestProcessingTimeService;
import org.junit.jupiter.api.Test;

class IntervalTimerTest {

  @Test
  void intervalCountsFromTheLastRestart() throws Exception {
    TestProcessingTimeService time = new TestProcessingTimeService();
    time.setCurrentTime(0);
    List<Long> fired = new ArrayList<>();
    IntervalTimer timer = new IntervalTimer(time, 10, fired::add);
    for (long now : List.of(7, 14, 21, 28)) {
      time.setCurrentTime(now);
      timer.restart();
    }
    time.setCurrentTime(50);

    assertThat(fired).containsExactly(5L, 38L, 48L);
  }
}
