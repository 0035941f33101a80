// SPDX-License-Identifier: Apache-2.0
package anabranch.job.login;

import anabranch.protocol.Internal;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.security.auth.spi.LoginModule;
import org.apache.kafka.clients.CommonClientConfigs;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.config.SaslConfigs;
import org.apache.kafka.common.config.SslConfigs;
import org.apache.kafka.common.config.provider.ConfigProvider;
import org.apache.kafka.common.security.auth.AuthenticateCallbackHandler;
import org.apache.kafka.common.security.auth.Login;
import org.apache.kafka.common.security.auth.SslEngineFactory;

/**
 * Checks the classes that Kafka client properties name. Kafka reports a missing one in several
 * ways, some of them errors, and none says where its jar belongs.
 */
@Internal
public final class LoginClasses {

  /** What to do about a {@link #problem}. */
  public static final String ADVICE =
      "list the class's jar and its dependencies under 'plugins', or pass them with --plugin;"
          + " Flink's lib/ is not the place for them";

  private static final Pattern CLASS_NAME = Pattern.compile("[\\p{L}\\d_.$]+");
  private static final Pattern LOGIN_MODULE =
      Pattern.compile("(?i)\\s*(\\S+)\\s+(required|requisite|sufficient|optional)\\b");

  private LoginClasses() {}

  /**
   * @throws IllegalStateException if there is a {@link #problem}
   */
  public static void require(Map<?, ?> client) {
    Optional<String> problem = problem(client);
    if (problem.isPresent()) {
      throw new IllegalStateException(problem.get() + ": " + ADVICE);
    }
  }

  /** Describes the first class that Kafka's client could not use on the current thread. */
  public static Optional<String> problem(Map<?, ?> client) {
    return expectedTypes(client).entrySet().stream()
        .flatMap(type -> problem(client, type.getKey(), type.getValue()).stream())
        .findFirst();
  }

  private static Map<String, Class<?>> expectedTypes(Map<?, ?> client) {
    Map<String, Class<?>> types = new LinkedHashMap<>();
    for (String name : text(client, AbstractConfig.CONFIG_PROVIDERS_CONFIG).split(",")) {
      types.put(
          "%s.%s.class".formatted(AbstractConfig.CONFIG_PROVIDERS_CONFIG, name.strip()),
          ConfigProvider.class);
    }
    types.put(SslConfigs.SSL_ENGINE_FACTORY_CLASS_CONFIG, SslEngineFactory.class);
    if (text(client, CommonClientConfigs.SECURITY_PROTOCOL_CONFIG).matches("(?i)SASL_.*")) {
      types.put(SaslConfigs.SASL_JAAS_CONFIG, LoginModule.class);
      types.put(SaslConfigs.SASL_LOGIN_CLASS, Login.class);
      types.put(SaslConfigs.SASL_LOGIN_CALLBACK_HANDLER_CLASS, AuthenticateCallbackHandler.class);
      types.put(SaslConfigs.SASL_CLIENT_CALLBACK_HANDLER_CLASS, AuthenticateCallbackHandler.class);
    }
    return types;
  }

  private static Optional<String> problem(Map<?, ?> client, String key, Class<?> expected) {
    String name = className(client, key);
    // A config provider's placeholder is resolved only by Kafka.
    if (!CLASS_NAME.matcher(name).matches()) {
      return Optional.empty();
    }
    return whyUnusable(name, expected)
        .map(reason -> "kafka.properties.%s names %s, which %s".formatted(key, name, reason));
  }

  private static String className(Map<?, ?> client, String key) {
    if (key.equals(SaslConfigs.SASL_JAAS_CONFIG)) {
      Matcher module = LOGIN_MODULE.matcher(text(client, key));
      return module.lookingAt() ? module.group(1) : "";
    }
    boolean isWrapped =
        key.equals(SaslConfigs.SASL_CLIENT_CALLBACK_HANDLER_CLASS)
            && client.containsKey(OAuthClientHandler.DELEGATE);
    return text(client, isWrapped ? OAuthClientHandler.DELEGATE : key);
  }

  private static Optional<String> whyUnusable(String name, Class<?> expected) {
    try {
      return expected.isAssignableFrom(load(name))
          ? Optional.empty()
          : Optional.of("is not a %s of this Kafka client".formatted(expected.getSimpleName()));
    } catch (ClassNotFoundException e) {
      return Optional.of("was not found");
    } catch (LinkageError e) {
      return Optional.of("cannot be loaded (%s)".formatted(e));
    }
  }

  /** Looks where Kafka does, and runs no static initializer. */
  static Class<?> load(String name) throws ClassNotFoundException {
    ClassLoader context = Thread.currentThread().getContextClassLoader();
    return Class.forName(name, false, context == null ? Login.class.getClassLoader() : context);
  }

  private static String text(Map<?, ?> client, String key) {
    return Objects.toString(client.get(key), "").strip();
  }
}
