// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.topics;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.kafka.broker.LocalBroker;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.IntUnaryOperator;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.junit.jupiter.api.Test;

class AdminPatienceTest {

  private static final int ANSWERED_AT = 10_000;
  private static final IntUnaryOperator NEVER = look -> 0;

  /** A call whose time passes in looks of 200 ms, which take no real time. */
  private static final class Call extends CompletableFuture<String> {
    private int looks;

    @Override
    public String get(long timeout, TimeUnit unit) throws TimeoutException {
      if (++looks < ANSWERED_AT) {
        throw new TimeoutException();
      }
      return "answer";
    }
  }

  private record Responses(MetricName metricName, Object metricValue) implements Metric {
    Responses(int node, int count) {
      this(new MetricName("response-total", "", "", Map.of("node-id", "node-" + node)), count);
    }
  }

  private final Call call = new Call();

  @Test
  void callMayTakeLongWhileBrokersRespond() throws Exception {
    assertThat(patience(look -> 2, look -> 1 + look / 250).await(call)).isEqualTo("answer");
  }

  @Test
  void addressWithoutABrokerIsGivenUpAfterTwentySeconds() {
    assertGivenUpAfter(20, patience(NEVER, NEVER));
  }

  @Test
  void bootstrapServerThatKeepsNamingUnreachableBrokersIsNoProgress() {
    assertGivenUpAfter(20, patience(look -> look, NEVER));
  }

  @Test
  void brokerThatHasRespondedGetsAMinute() {
    assertGivenUpAfter(60, patience(look -> 2, look -> 3));
  }

  /** Fails if Kafka renames the metrics, because the first look would then end the wait. */
  @Test
  void responsesOfARealBrokerCount() throws Exception {
    try (LocalBroker broker = LocalBroker.start();
        Admin admin = Admin.create(Map.of("bootstrap.servers", broker.bootstrapServers()))) {
      admin.listTopics().names().get();

      assertThat(new AdminPatience(admin, Duration.ZERO, Duration.ofDays(1)).await(call))
          .isEqualTo("answer");
    }
  }

  @Test
  void eitherOfAUsersLimitsIsKeptAndAcceptedByKafka() {
    String whole = "default.api.timeout.ms";
    String request = "request.timeout.ms";

    assertThat(AdminPatience.withTimeouts(Map.of(whole, 3_000)))
        .isEqualTo(Map.of(whole, 3_000, request, "3000"));
    assertThat(AdminPatience.withTimeouts(Map.of(request, "600000")))
        .isEqualTo(Map.of(whole, "600000", request, "600000"));
    assertThat(AdminPatience.of(null, Map.of(whole, 3_000))).isSameAs(AdminPatience.UNWATCHED);
  }

  private void assertGivenUpAfter(int seconds, AdminPatience patience) {
    assertThatThrownBy(() -> patience.await(call)).isInstanceOf(TimeoutException.class);
    assertThat(call.looks / 5).isEqualTo(seconds);
  }

  /** The arguments give the number of responses by the number of the look. */
  private AdminPatience patience(IntUnaryOperator bootstrap, IntUnaryOperator broker) {
    Object admin =
        Proxy.newProxyInstance(
            getClass().getClassLoader(),
            new Class<?>[] {Admin.class},
            (proxy, method, arguments) -> {
              Metric first = new Responses(-1, bootstrap.applyAsInt(call.looks));
              Metric second = new Responses(1, broker.applyAsInt(call.looks));
              return Map.of(first.metricName(), first, second.metricName(), second);
            });
    return AdminPatience.of((Admin) admin, Map.of());
  }
}
