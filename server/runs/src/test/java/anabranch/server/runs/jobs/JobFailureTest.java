// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.jobs;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;

import anabranch.local.LocalFlink;
import anabranch.local.LocalFlinkSettings;
import anabranch.server.runs.store.Documents;
import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.NoSuchFileException;
import java.time.Instant;
import java.util.concurrent.ExecutionException;
import org.apache.flink.util.ExceptionUtils;
import org.apache.flink.util.FlinkException;
import org.apache.kafka.common.KafkaException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class JobFailureTest {
  private static JobFailure of(Throwable failure) {
    return JobFailure.of(failure, Instant.EPOCH);
  }

  private static Exception wrapped(Throwable cause) {
    return new FlinkException("Could not start.", new ExecutionException(cause));
  }

  @Test
  void namesTheRootCauseOnce() {
    Exception root = new NoSuchFileException("/a/b");

    assertThat(of(new ExecutionException(wrapped(root))).message())
        .isEqualTo("Could not start (NoSuchFileException: /a/b)");
    assertThat(of(new IOException("cannot read /a/b", root)).message())
        .isEqualTo("cannot read /a/b");
    assertThat(of(wrapped(new NullPointerException())).message())
        .isEqualTo("Could not start (NullPointerException)");
  }

  @Test
  void namesTheRootCauseOfATraceThatIsText() {
    Exception root = new IOException("the disk is full");
    root.addSuppressed(wrapped(new IOException("cannot close")));
    String trace = ExceptionUtils.stringifyException(wrapped(root));

    for (Exception failure : new Exception[] {new Exception(trace), wrapped(new Error(trace))}) {
      assertThat(of(failure).message())
          .contains("the disk is full")
          .doesNotContain("cannot close", "\tat ")
          .hasLineCount(1);
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "refused password=\"Zq7 Zq7\"",
        "refused token=Zq7",
        "refused key 'Zq7' in JAAS config",
        "refused s3://user:Zq7@Zq7@bucket/a",
        "refused Authorization: Bearer Zq7"
      })
  void hidesSecrets(String message) {
    Exception failure = new KafkaException("Failed to construct", new IOException(message));

    assertThat(of(failure).message()).contains("refused").doesNotContain("Zq7");
  }

  @Test
  void keepsAnAddressThatHasNoLogin() {
    assertThat(of(wrapped(new IOException("abfs://data@account/a"))).message())
        .contains("abfs://data@account/a");
  }

  @Test
  void doesNotQuoteWhatAParserHasRead() {
    Throwable parser = catchThrowable(() -> Documents.JSON.readTree("{\"key\": Zq7}"));

    assertThat(of(wrapped(new IOException("job.key is damaged", parser))).message())
        .contains("job.key is damaged")
        .doesNotContain("Zq7");
  }

  @Test
  void isBoundedEvenIfTheCausesFormACycle() {
    Exception root = new IOException("the disk is full " + "x".repeat(100_000));
    Exception outer = new FlinkException("y".repeat(100_000), root);
    root.initCause(outer);

    assertThat(of(outer).message()).contains("the disk is full").hasSizeLessThan(1000);
  }

  @Test
  void runWaitsForAPortThatAnotherProgramHolds() throws IOException {
    assertThat(of(wrapped(new BindException("in use"))).isOutage()).isTrue();
    try (ServerSocket taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      var settings = LocalFlinkSettings.temporary().withWebPort(taken.getLocalPort());
      JobFailure failure = of(catchThrowable(() -> LocalFlink.start(settings)));

      assertThat(failure.message()).contains("port " + taken.getLocalPort(), "--web-port");
      assertThat(failure.isOutage()).isTrue();
    }
  }
}
