// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import java.util.concurrent.ScheduledFuture;
import org.apache.flink.api.common.operators.ProcessingTimeService.ProcessingTimeCallback;
import org.apache.flink.streaming.runtime.tasks.ProcessingTimeService;

/** Fires after half an interval, and then whenever an interval has passed without a restart. */
final class IntervalTimer {

  private final ProcessingTimeService time;
  private final long intervalMillis;
  private final ProcessingTimeCallback callback;
  private ScheduledFuture<?> scheduled;

  IntervalTimer(ProcessingTimeService time, long intervalMillis, ProcessingTimeCallback callback) {
    this.time = time;
    this.intervalMillis = intervalMillis;
    this.callback = callback;
    scheduled = time.scheduleWithFixedDelay(callback, intervalMillis / 2, intervalMillis);
  }

  void restart() {
    scheduled.cancel(/* mayInterruptIfRunning= */ false);
    scheduled = time.scheduleWithFixedDelay(callback, intervalMillis, intervalMillis);
  }
}
