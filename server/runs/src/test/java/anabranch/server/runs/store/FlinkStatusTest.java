// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.server.flink.FlinkRest;
import java.io.IOException;
import org.apache.flink.util.ExceptionUtils;
import org.junit.jupiter.api.Test;

class FlinkStatusTest {
  private static String traceOf(String message) {
    return ExceptionUtils.stringifyException(
        new IllegalStateException("outer", new IOException(message)));
  }

  @Test
  void causeKeepsEveryLineOfItsMessage() {
    assertThat(
            FlinkRest.rootCause(
                traceOf("2 errors\n  at least one key is unknown\n  NAME is not set")))
        .isEqualTo("java.io.IOException: 2 errors at least one key is unknown NAME is not set");
    assertThat(FlinkRest.rootCause("")).isEqualTo("no reason");
  }

  @Test
  void exceptionIsTroubleUntilACheckpointCompletes() {
    String trace = traceOf("the disk is full");
    assertThat(FlinkStatus.of("RUNNING", trace, 2000, 1000).trouble()).contains("the disk is full");
    FlinkStatus recovered = FlinkStatus.of("RUNNING", trace, 2000, 3000);
    assertThat(recovered.trouble()).isEmpty();
    assertThat(FlinkStatus.of("RUNNING").after(recovered).exception()).isEqualTo(trace.strip());
  }

  @Test
  void passwordsAreNotStored() {
    String trace =
        traceOf("username=\"job\" password=\"one \\\" two\"; client.secret = three, end");
    assertThat(FlinkStatus.of("FAILED", trace, 1, 0).toString())
        .contains("username=\"job\" password=[hidden]; client.secret = [hidden], end")
        .doesNotContain(" two", "three");
  }
}
