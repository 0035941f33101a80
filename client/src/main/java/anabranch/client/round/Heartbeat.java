// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import java.util.function.LongConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.InterruptException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Tells the job that a client is alive while the trainer occupies its thread. */
final class Heartbeat implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(Participant.class);

  /** A client that was restarted may begin when most of the deadline has passed. */
  private static final long FIRST_MILLIS = 5_000;

  private final LongConsumer report;
  private Thread thread;

  /**
   * @param report is given the plan's id, and never runs after {@link #close} has returned
   */
  Heartbeat(LongConsumer report) {
    this.report = report;
  }

  /** Does nothing if the plan's deadline is fixed. */
  void start(Plan plan) {
    if (PlanExtras.maxDeadlineMillis(plan) > 0) {
      thread = new Thread(() -> beat(plan), Thread.currentThread().getName() + "-heartbeat");
      thread.setDaemon(true);
      thread.start();
    }
  }

  private void beat(Plan plan) {
    long period = plan.durationMillis() / Transfers.REPORTS_PER_DEADLINE;
    for (long pause = Math.min(FIRST_MILLIS, period); ; pause = period) {
      try {
        Thread.sleep(pause);
        report.accept(plan.planId());
      } catch (InterruptedException | InterruptException e) {
        return;
      } catch (KafkaException e) {
        // The upload meets a lasting failure too, and reports it.
        LOG.debug("cannot tell the job that this client is training", e);
      }
    }
  }

  @Override
  public void close() {
    boolean interrupted = false;
    while (thread != null && thread.isAlive()) {
      thread.interrupt();
      try {
        thread.join(100);
      } catch (InterruptedException e) {
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
