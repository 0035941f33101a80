// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.NoSuchFileException;
import java.util.concurrent.ExecutionException;
import org.apache.flink.util.FlinkException;
import org.apache.kafka.common.KafkaException;
import org.junit.jupiter.api.Test;

class FailureTest {
  private static final KafkaException KAFKA =
      new KafkaException("Failed to create a client", new NoSuchFileException("ca.p12"));

  private static String printed(Exception failure) {
    StringWriter err = new StringWriter();
    Failure.print(failure, false, new PrintWriter(err));
    return err.toString().strip();
  }

  @Test
  void wrapperOfFlinkOrKafkaIsFollowedByItsRootCause() {
    assertThat(printed(KAFKA))
        .isEqualTo("anabranch: Failed to create a client (NoSuchFileException: ca.p12)");
    assertThat(printed(new IOException("no start: " + KAFKA.getMessage(), KAFKA)))
        .isEqualTo("anabranch: no start: Failed to create a client (NoSuchFileException: ca.p12)");
    assertThat(printed(new ExecutionException(new FlinkException("No.", new Error("disk full")))))
        .isEqualTo("anabranch: No (Error: disk full)");
  }

  @Test
  void plainExceptionThatKafkaHasThrownIsAWrapperToo() {
    Exception wrapper = new RuntimeException("Fatal error", new IOException("disk full"));
    wrapper.setStackTrace(
        new StackTraceElement[] {new StackTraceElement("kafka.server.A", "start", null, 1)});

    assertThat(printed(new IOException("no broker: Fatal error", wrapper)))
        .isEqualTo("anabranch: no broker: Fatal error (IOException: disk full)");
  }

  @Test
  void ownExplanationIsPrintedAsItIs() {
    assertThat(printed(new IOException("2 errors\n  a\n  b", new IOException("Zq7"))))
        .isEqualTo("anabranch: 2 errors\n  a\n  b");
    assertThat(printed(new IOException("set ssl.truststore.location", KAFKA)))
        .isEqualTo("anabranch: set ssl.truststore.location");
  }
}
