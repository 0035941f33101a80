// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.topics;

import static org.apache.kafka.clients.admin.AdminClientConfig.DEFAULT_API_TIMEOUT_MS_CONFIG;
import static org.apache.kafka.clients.admin.AdminClientConfig.REQUEST_TIMEOUT_MS_CONFIG;

import anabranch.protocol.Internal;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.admin.Admin;

/**
 * Waits for an admin call while the brokers respond. Kafka's own limit covers a whole call, so it
 * is either too short for a busy cluster or too long for a wrong address.
 */
@Internal
public final class AdminPatience {

  /** Leaves the limit to Kafka. */
  static final AdminPatience UNWATCHED = new AdminPatience(null, Duration.ZERO, Duration.ZERO);

  private static final Duration FIRST_SILENCE = Duration.ofSeconds(20);
  private static final Duration SILENCE = Duration.ofMinutes(1);
  private static final int CALL_MILLIS = 180_000;
  private static final long LOOK_MILLIS = 200;

  /** The versions and the list of brokers. Asking for them again and again is no progress. */
  private static final int BOOTSTRAP_RESPONSES = 2;

  private final Admin admin;
  private final Duration firstSilence;
  private final Duration silence;

  /**
   * @param firstSilence applies until a broker has responded at its advertised address
   */
  AdminPatience(Admin admin, Duration firstSilence, Duration silence) {
    this.admin = admin;
    this.firstSilence = firstSilence;
    this.silence = silence;
  }

  /** A user's limit for a call replaces the watch. */
  static AdminPatience of(Admin admin, Map<String, ?> given) {
    return given.containsKey(DEFAULT_API_TIMEOUT_MS_CONFIG)
        ? UNWATCHED
        : new AdminPatience(admin, FIRST_SILENCE, SILENCE);
  }

  /** Adds time-outs that a busy cluster can meet, unless they are given. */
  public static Map<String, Object> withTimeouts(Map<String, ?> given) {
    Map<String, Object> all = new HashMap<>(given);
    // Kafka refuses a request's limit that is above the call's.
    long call = millis(given.get(DEFAULT_API_TIMEOUT_MS_CONFIG), CALL_MILLIS);
    long request = millis(given.get(REQUEST_TIMEOUT_MS_CONFIG), Math.min(call, SILENCE.toMillis()));
    all.putIfAbsent(REQUEST_TIMEOUT_MS_CONFIG, Long.toString(request));
    all.putIfAbsent(DEFAULT_API_TIMEOUT_MS_CONFIG, Long.toString(Math.max(call, request)));
    return all;
  }

  /** Kafka itself reports a value that is not a number. */
  private static long millis(Object value, long otherwise) {
    String text = String.valueOf(value).strip();
    return text.matches("\\d{1,10}") ? Long.parseLong(text) : otherwise;
  }

  /**
   * @throws TimeoutException if the brokers have been silent for too long
   */
  <T> T await(Future<T> answer) throws ExecutionException, InterruptedException, TimeoutException {
    if (admin == null) {
      return answer.get();
    }
    long seen = -1;
    // Counting looks leaves out the time in which this process did not run.
    long silentMillis = 0;
    while (true) {
      try {
        return answer.get(LOOK_MILLIS, TimeUnit.MILLISECONDS);
      } catch (TimeoutException e) {
        long fromBrokers = responses("node-\\d+");
        long progress = fromBrokers + Math.min(responses("node--\\d+"), BOOTSTRAP_RESPONSES);
        silentMillis = progress == seen ? silentMillis + LOOK_MILLIS : 0;
        seen = progress;
        if (silentMillis >= (fromBrokers == 0 ? firstSilence : silence).toMillis()) {
          throw e;
        }
      }
    }
  }

  /** Bootstrap servers have negative node ids. */
  private long responses(String nodes) {
    return admin.metrics().values().stream()
        .filter(metric -> metric.metricName().name().equals("response-total"))
        .filter(metric -> metric.metricName().tags().getOrDefault("node-id", "").matches(nodes))
        .mapToLong(metric -> ((Number) metric.metricValue()).longValue())
        .sum();
  }
}
