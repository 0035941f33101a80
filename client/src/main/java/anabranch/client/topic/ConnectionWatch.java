// SPDX-License-Identifier: Apache-2.0
package anabranch.client.topic;

import anabranch.protocol.Internal;
import java.time.Duration;
import org.apache.kafka.clients.consumer.Consumer;

/**
 * Tells when a consumer must be replaced. A broker that was restored from a backup has lower leader
 * epochs and offsets than a consumer remembers, and that consumer then waits in silence.
 */
@Internal
public final class ConnectionWatch {
  /** With one broker of several down, connections keep closing. */
  private static final Duration LEAST_AGE = Duration.ofSeconds(10);

  private final Consumer<?, ?> consumer;
  private final long createdAt = System.nanoTime();
  private final double closedBefore;

  /** Call this once the consumer has reached the brokers. */
  public ConnectionWatch(Consumer<?, ?> consumer) {
    this.consumer = consumer;
    this.closedBefore = closed();
  }

  /** Whether a connection has closed since, so that its broker may have been restored. */
  public boolean hasLostConnection() {
    return System.nanoTime() - createdAt > LEAST_AGE.toNanos() && closed() > closedBefore;
  }

  private double closed() {
    return consumer.metrics().entrySet().stream()
        .filter(each -> each.getKey().name().equals("connection-close-total"))
        .mapToDouble(each -> ((Number) each.getValue().metricValue()).doubleValue())
        .sum();
  }
}
