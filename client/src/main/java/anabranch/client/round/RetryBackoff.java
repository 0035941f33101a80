// SPDX-License-Identifier: Apache-2.0
package anabranch.client.round;

import java.util.concurrent.ThreadLocalRandom;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A time in which the cluster does not answer or the model is not whole: told once when it begins
 * and once when it ends, with longer waits between the attempts.
 */
final class RetryBackoff {

  private static final Logger LOG = LoggerFactory.getLogger(Participant.class);
  private static final long FIRST_WAIT_MILLIS = 200;
  private static final long LONGEST_WAIT_MILLIS = 10_000;

  private final String clientId;
  private final ParticipantListener listener;
  private long waitMillis;

  RetryBackoff(String clientId, ParticipantListener listener) {
    this.clientId = clientId;
    this.listener = listener;
  }

  /** An attempt has failed: waits before the next. */
  void failed(RuntimeException cause) throws InterruptedException {
    stalled(cause);
    // Clients that lost the same broker must not all come back in the same instant.
    Thread.sleep(ThreadLocalRandom.current().nextLong(waitMillis / 2, waitMillis));
    waitMillis = Math.min(LONGEST_WAIT_MILLIS, 2 * waitMillis);
  }

  /** Something takes long that goes on by itself. */
  void stalled(RuntimeException cause) {
    if (waitMillis == 0) {
      waitMillis = FIRST_WAIT_MILLIS;
      LOG.warn("{} is retrying: {}", clientId, cause.toString());
      listener.troubled(cause);
    }
  }

  /** Returns whether this is the first attempt that has not failed again. */
  boolean succeeded() {
    boolean recovered = waitMillis > 0;
    if (recovered) {
      waitMillis = 0;
      LOG.info("{} has recovered", clientId);
      listener.recovered();
    }
    return recovered;
  }
}
