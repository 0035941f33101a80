// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import anabranch.job.testkit.PluginSources;
import java.io.IOException;
import java.nio.file.Path;

/** Builds a third party's login library, whose classes are not on the test's class path. */
final class LoginLibrary {

  static final String USER = "job";

  /** Only the library's dependency knows it. */
  static final String PASSWORD = "kept-in-the-vault";

  private static final String HEADER =
      """
      package example;
      import java.util.*;
      import javax.security.auth.callback.*;
      import javax.security.auth.login.AppConfigurationEntry;
      import org.apache.kafka.common.config.*;
      import org.apache.kafka.common.config.provider.*;
      import org.apache.kafka.common.security.auth.*;
      import org.apache.kafka.common.security.authenticator.*;
      import org.apache.kafka.common.security.oauthbearer.*;
      import org.apache.kafka.common.security.plain.*;
      """;

  private static final String PROVIDER =
      """
      public class VaultProvider implements ConfigProvider {
        public void configure(Map<String, ?> configs) {}
        public void close() {}
        public ConfigData get(String path) { return new ConfigData(Map.of("user", "%s")); }
        public ConfigData get(String path, Set<String> keys) { return get(path); }
      }
      """;

  private static final String PASSWORD_HANDLER =
      """
      public class VaultHandler extends SaslClientCallbackHandler {
        public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
          for (Callback callback : callbacks) {
            if (callback instanceof PasswordCallback password) {
              password.setPassword(secret().toCharArray());
            } else {
              super.handle(new Callback[] {callback});
            }
          }
        }
        private static String secret() {
          try {
            return Class.forName("example.Vault").getConstructor().newInstance().toString();
          } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
          }
        }
      }
      """;

  /** Serves as the login handler and as the client handler. Its tokens are unsigned. */
  private static final String TOKEN_HANDLER =
      """
      public class TokenHandler implements AuthenticateCallbackHandler {
        record Token(String value, Set<String> scope, long lifetimeMs, String principalName,
            Long startTimeMs) implements OAuthBearerToken {}
        public void configure(Map<String, ?> c, String m, List<AppConfigurationEntry> jaas) {}
        public void close() {}
        public void handle(Callback[] callbacks) throws UnsupportedCallbackException {
          for (Callback callback : callbacks) {
            if (!(callback instanceof OAuthBearerTokenCallback wanted)) {
              throw new UnsupportedCallbackException(callback);
            }
            long now = System.currentTimeMillis() / 1000;
            String claims = "{'sub':'job','iat':%d,'exp':%d}".formatted(now - 5, now + 3600);
            String value = encode("{'alg':'none'}") + "." + encode(claims) + ".";
            wanted.token(new Token(value, Set.of(), 1000 * (now + 3600), "job", 1000 * now));
          }
        }
        private static String encode(String json) {
          byte[] bytes = json.replace('\\'', '"').getBytes();
          return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
        }
      }
      """;

  private LoginLibrary() {}

  /** A config provider, a login module and two callback handlers. */
  static Path build(Path jar) throws IOException {
    return new PluginSources()
        .file("VaultProvider", HEADER + PROVIDER.formatted(USER))
        .file("VaultModule", HEADER + "public class VaultModule extends PlainLoginModule {}")
        .file("VaultHandler", HEADER + PASSWORD_HANDLER)
        .file("TokenHandler", HEADER + TOKEN_HANDLER)
        .build(jar);
  }

  /** A jar that knows nothing of Kafka or Anabranch. */
  static Path buildDependency(Path jar) throws IOException {
    String source =
        "package example; public class Vault { public String toString() { return \"%s\"; } }";
    return new PluginSources().file("Vault", source.formatted(PASSWORD)).build(jar);
  }

  /** A jar with only the callback handler {@code example.StrayHandler}. */
  static Path buildStray(Path jar) throws IOException {
    String source = "public class StrayHandler extends SaslClientCallbackHandler {}";
    return new PluginSources().file("StrayHandler", HEADER + source).build(jar);
  }
}
