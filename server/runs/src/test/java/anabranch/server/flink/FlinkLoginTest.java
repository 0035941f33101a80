// SPDX-License-Identifier: Apache-2.0
package anabranch.server.flink;

import static java.nio.charset.StandardCharsets.UTF_16;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import anabranch.server.flink.TestProxy.Answer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import org.apache.flink.util.ExceptionUtils;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class FlinkLoginTest {
  @TempDir Path folder;
  private TestProxy proxy;
  private Path file;
  private FlinkRest withToken;
  private FlinkRest withPassword;

  @BeforeEach
  void start() throws IOException {
    proxy = new TestProxy();
    file = folder.resolve("Zq7");
    withToken = new FlinkRest(proxy.address() + "/flink/", token());
    withPassword =
        new FlinkRest(proxy.address().toString(), new FlinkAccess(null, null, null, null, file));
  }

  @AfterEach
  void stop() {
    proxy.close();
  }

  private FlinkAccess token() {
    return new FlinkAccess(null, null, null, file, null);
  }

  private static void assertFails(FlinkRest rest, String message) {
    Throwable failure = catchThrowable(() -> rest.get("/config"));

    assertThat(failure).isInstanceOf(IOException.class).hasMessageContaining(message);
    assertThat(ExceptionUtils.stringifyException(failure)).doesNotContain("Zq7");
  }

  @Test
  void everyRequestHasTheTokenThatIsInTheFileNow() throws IOException {
    proxy.answer(path -> new Answer(200, "{\"filename\":\"a\"}"));
    FileTime written = Files.getLastModifiedTime(Files.writeString(file, "one:1\r\n"));
    withToken.get("/config");
    Files.setLastModifiedTime(Files.writeString(file, "two:2\r\n"), written);
    withToken.cancel("job");
    Files.delete(file);
    assertFails(withToken, "the file of --flink-token-file does not exist");
    Files.writeString(file, "Bearer three", UTF_16);
    withToken.upload(file);

    assertThat(proxy.logins).containsExactly("Bearer one:1", "Bearer two:2", "Bearer three");
    assertThat(proxy.paths()).startsWith("/flink/config");
  }

  @Test
  void passwordIsEncodedAsInRfc7617() throws IOException {
    Files.writeString(file, "\ufefftest:123£\r\n");
    withPassword.get("/config");

    assertThat(proxy.logins).containsExactly("Basic dGVzdDoxMjPCow==");
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "\n", "a:Zq7\nb:Zq7", "Zq7 Zq7", "Zq7é"})
  void malformedLoginIsNeitherSentNorQuoted(String content) throws IOException {
    Files.writeString(file, content);

    assertFails(withToken, "--flink-token-file");
    assertFails(withPassword, "USER:PASSWORD");
    assertThat(proxy.logins).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(ints = {400, 401, 403, 500})
  void loginThatAnErrorRepeatsIsHidden(int status) throws IOException {
    Files.writeString(file, "a:Zq7");
    proxy.answer(path -> new Answer(status, "{\"errors\":[\"wrong a:Zq7\"]}"));

    assertFails(withToken, "answers " + status);
    assertFails(withPassword, "answers " + status);
  }

  @Test
  void loginDoesNotFollowARedirect() throws IOException {
    Files.writeString(file, "Zq7");
    try (TestProxy other = new TestProxy()) {
      proxy.answer(path -> new Answer(307, "", other.address() + path));

      assertFails(withToken, "answers 307");
      assertThat(other.logins).isEmpty();
    }
  }

  /** The constructor opens no connection. */
  @ParameterizedTest
  @ValueSource(strings = {"flink.invalid", "localhost.invalid", "127.0.0.1.invalid", "192.0.2.1"})
  void loginNeedsTlsBeyondLoopback(String host) {
    assertThatThrownBy(() -> new FlinkRest("http://" + host, token()))
        .hasMessageContaining("use https");
    assertThat(new FlinkRest("https://" + host, token()).address()).hasHost(host);
  }
}
