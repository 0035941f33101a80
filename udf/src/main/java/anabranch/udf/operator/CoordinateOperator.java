// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.udf.message.Order;
import anabranch.udf.message.RecordHeader;
import org.apache.flink.runtime.state.VoidNamespace;
import org.apache.flink.streaming.api.operators.InternalTimer;
import org.apache.flink.streaming.api.operators.KeyedProcessOperator;
import org.apache.flink.streaming.runtime.streamrecord.StreamRecord;
import org.apache.flink.util.function.ThrowingRunnable;

/**
 * Runs a {@link CoordinateFunction} so that a failed plug-in ends the job and no checkpoint follows
 * a failure.
 */
final class CoordinateOperator extends KeyedProcessOperator<Integer, RecordHeader, Order> {

  private static final long serialVersionUID = 1L;

  /** The only key of the coordinator's input. */
  private static final int KEY = 0;

  private final CoordinateFunction function;

  /**
   * Flink handles a timer's exception asynchronously, so the task may reach a checkpoint barrier
   * before it is canceled. That checkpoint would hold a half-applied decision.
   */
  private transient boolean timerFailed;

  CoordinateOperator(CoordinateFunction function) {
    super(function);
    this.function = function;
  }

  @Override
  public void open() throws Exception {
    guarded(super::open);
    // Unreadable clients must be refused before the first checkpoint, not at the first record.
    setCurrentKey(KEY);
    function.readClients();
  }

  @Override
  public void onProcessingTime(InternalTimer<Integer, VoidNamespace> timer) throws Exception {
    requireIntact();
    timerFailed = true;
    guarded(() -> super.onProcessingTime(timer));
    timerFailed = false;
  }

  @Override
  public void processElement(StreamRecord<RecordHeader> element) throws Exception {
    requireIntact();
    guarded(() -> super.processElement(element));
  }

  private void guarded(ThrowingRunnable<Exception> step) throws Exception {
    try {
      step.run();
    } catch (Exception | Error e) {
      function.failIfPlugin(e);
      throw e;
    }
  }

  @Override
  public void prepareSnapshotPreBarrier(long checkpointId) throws Exception {
    requireIntact();
    super.prepareSnapshotPreBarrier(checkpointId);
  }

  private void requireIntact() {
    if (timerFailed) {
      throw new IllegalStateException("the coordinator has failed and its task is being canceled");
    }
  }
}
