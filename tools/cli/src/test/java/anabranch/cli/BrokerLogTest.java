// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URI;
import org.apache.kafka.coordinator.common.runtime.CoordinatorRuntime;
import org.apache.logging.log4j.core.LogEvent;
import org.apache.logging.log4j.core.LoggerContext;
import org.apache.logging.log4j.core.config.LoggerConfig;
import org.apache.logging.log4j.core.impl.Log4jLogEvent;
import org.apache.logging.log4j.message.ParameterizedMessage;
import org.junit.jupiter.api.Test;

/** The errors of the embedded broker that reach the user's terminal. */
class BrokerLogTest {

  @Test
  void failedOffsetLoadIsShownUnlessLeadershipChanged() throws Exception {
    URI configuration = getClass().getResource("/log4j2.xml").toURI();
    try (LoggerContext context = new LoggerContext("broker", null, configuration)) {
      context.start();
      LoggerConfig logger =
          context.getConfiguration().getLoggerConfig(CoordinatorRuntime.class.getName());
      String leadership =
          "Stopped loading records from __consumer_offsets-7 because the partition is not online"
              + " or is no longer the leader.";

      assertThat(logger.isFiltered(failedLoad(leadership))).isTrue();
      assertThat(logger.isFiltered(failedLoad("Record is corrupt"))).isFalse();
    }
  }

  @Test
  void slowControllerIsSilentButItsFailuresAreShown() throws Exception {
    URI configuration = getClass().getResource("/log4j2.xml").toURI();
    Class<?> monitor = Class.forName("org.apache.kafka.controller.EventPerformanceMonitor");
    Class<?> controller = Class.forName("org.apache.kafka.controller.QuorumController");
    try (LoggerContext context = new LoggerContext("broker", null, configuration)) {
      context.start();

      assertThat(context.getLogger(monitor).isErrorEnabled()).isFalse();
      assertThat(context.getLogger(controller).isErrorEnabled()).isTrue();
    }
  }

  private static LogEvent failedLoad(String reason) {
    String text = "[GroupCoordinator id=1] Failed to load metadata from {} with epoch 3 due to {}.";
    return Log4jLogEvent.newBuilder()
        .setMessage(new ParameterizedMessage(text, "__consumer_offsets-7", reason))
        .build();
  }
}
