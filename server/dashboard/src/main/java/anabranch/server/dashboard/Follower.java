// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import anabranch.client.topic.KafkaConnection;
import java.time.Duration;
import java.util.function.Consumer;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.errors.InterruptException;

/**
 * Runs a reading loop until the thread is interrupted, and starts it again after a failure.
 *
 * @param trouble receives the message of each failure
 */
record Follower(Loop loop, Consumer<String> trouble) implements Runnable {

  private static final Duration PAUSE = Duration.ofSeconds(2);

  /** Returns only by an exception. */
  interface Loop {
    void follow() throws InterruptedException;
  }

  @Override
  public void run() {
    try {
      while (true) {
        try {
          loop.follow();
        } catch (InterruptException e) {
          throw e;
        } catch (RuntimeException e) {
          trouble.accept(String.valueOf(e.getMessage()));
          Thread.sleep(PAUSE.toMillis());
        }
      }
    } catch (InterruptedException | InterruptException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Clears the interrupt that Kafka's client leaves set, so that consumers can be closed. */
  static InterruptedException interrupted(InterruptException cause) {
    Thread.interrupted();
    return new InterruptedException(cause.getMessage());
  }

  /** A plain {@code close} would wait for a parked fetch. After this one, it does nothing. */
  static void close(KafkaConsumer<?, ?> consumer, KafkaConnection connection) {
    consumer.close(connection.closing());
  }
}
