// SPDX-License-Identifier: Apache-2.0
package anabranch.client.invitation;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.kafka.common.config.SaslConfigs;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler;
import org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule;

/**
 * Translates an OAUTHBEARER login with the client credentials grant between librdkafka's
 * properties, which invitations use, and those of Kafka's Java client.
 */
final class OAuthSettings {

  static final String MECHANISM = "OAUTHBEARER";
  static final String METHOD = "sasl.oauthbearer.method";
  static final String ENDPOINT = SaslConfigs.SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL;
  static final String CLIENT_ID = "sasl.oauthbearer.client.id";
  static final String SECRET = "sasl.oauthbearer.client.secret";
  static final String SCOPE = SaslConfigs.SASL_OAUTHBEARER_SCOPE;
  static final String EXTENSIONS = "sasl.oauthbearer.extensions";
  static final String JAVA_CLIENT_ID = SaslConfigs.SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_ID;
  static final String JAVA_SECRET = SaslConfigs.SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_SECRET;

  static final Set<String> NAMES = Set.of(METHOD, ENDPOINT, CLIENT_ID, SECRET, SCOPE, EXTENSIONS);

  /** The site gets its tokens with code of its own, which an invitation never names. */
  static final String CALLBACK = "default";

  private static final String OIDC = "oidc";
  private static final String HANDLER_VARIABLE = "ANABRANCH_TOKEN_HANDLER";
  private static final String EXTENSION_PREFIX = "extension_";
  private static final Pattern PAIRS = Pattern.compile("[A-Za-z]+=[^,]+(,[A-Za-z]+=[^,]+)*");

  private OAuthSettings() {}

  /**
   * @throws IllegalArgumentException if a setting is missing or invalid
   */
  static void validate(Map<String, String> settings) {
    if (usesCallback(settings)) {
      for (String name : List.of(ENDPOINT, CLIENT_ID, SECRET, SCOPE)) {
        KafkaAccess.require(
            !settings.containsKey(name),
            "%s cannot be used with a token callback (%s is %s)",
            name,
            METHOD,
            CALLBACK);
      }
    } else {
      for (String name : List.of(ENDPOINT, CLIENT_ID, SECRET)) {
        KafkaAccess.require(settings.containsKey(name), "%s is missing", name);
      }
      KafkaAccess.require(
          OIDC.equals(settings.get(METHOD)), "%s must be %s or %s", METHOD, OIDC, CALLBACK);
      KafkaAccess.require(
          TokenEndpoints.isSafe(settings.get(ENDPOINT)),
          "%s must be one https URL, or an http URL on localhost",
          ENDPOINT);
    }
    KafkaAccess.require(
        !settings.containsKey(EXTENSIONS) || PAIRS.matcher(settings.get(EXTENSIONS)).matches(),
        "%s must be name=value pairs, separated by commas",
        EXTENSIONS);
  }

  static boolean usesCallback(Map<String, String> settings) {
    return CALLBACK.equals(settings.get(METHOD));
  }

  /** Whether a Java client logs in with a library, for which other clients need a callback. */
  static boolean needsCallback(Map<String, String> java) {
    boolean hasSecret =
        java.containsKey(JAVA_SECRET)
            || java.getOrDefault(SaslConfigs.SASL_JAAS_CONFIG, "").contains("clientSecret");
    String mechanism = java.get(SaslConfigs.SASL_MECHANISM);
    return KafkaAccess.MSK_IAM.equals(mechanism)
        || MECHANISM.equals(mechanism) && !(hasSecret && java.containsKey(ENDPOINT));
  }

  /**
   * A site's settings.
   *
   * @param properties by either client's names
   * @param jaas the options of the site's {@code sasl.jaas.config}
   */
  static Map<String, String> fromJava(Map<String, String> properties, Map<String, ?> jaas) {
    Map<String, String> found = new HashMap<>(Map.of(METHOD, OIDC));
    Map.of("clientId", CLIENT_ID, "clientSecret", SECRET, "scope", SCOPE)
        .forEach((option, name) -> copy(jaas, option, found, name));
    extensions(jaas).forEach(found::put);
    copy(properties, JAVA_CLIENT_ID, found, CLIENT_ID);
    copy(properties, JAVA_SECRET, found, SECRET);
    NAMES.forEach(name -> copy(properties, name, found, name));
    KafkaAccess.require(
        usesCallback(found) || found.containsKey(CLIENT_ID) && found.containsKey(SECRET),
        "the brokers require an OAuth token, and your credentials are not shared: pass the site's"
            + " own as %s and %s, or use --token-callback",
        CLIENT_ID,
        SECRET);
    return found;
  }

  private static Map<String, String> extensions(Map<String, ?> jaas) {
    String pairs =
        new TreeMap<>(jaas)
            .entrySet().stream()
                .filter(option -> option.getKey().startsWith(EXTENSION_PREFIX))
                .map(option -> option.toString().substring(EXTENSION_PREFIX.length()))
                .collect(Collectors.joining(","));
    return pairs.isEmpty() ? Map.of() : Map.of(EXTENSIONS, pairs);
  }

  private static void copy(Map<String, ?> from, String key, Map<String, String> to, String name) {
    if (from.containsKey(key)) {
      to.put(name, from.get(key).toString());
    }
  }

  static Map<String, String> toJava(Map<String, String> settings) {
    StringBuilder jaas = new StringBuilder(OAuthBearerLoginModule.class.getName() + " required");
    if (settings.containsKey(EXTENSIONS)) {
      for (String pair : settings.get(EXTENSIONS).split(",")) {
        String[] parts = pair.split("=", 2);
        jaas.append(" %s%s=%s".formatted(EXTENSION_PREFIX, parts[0], KafkaAccess.quoted(parts[1])));
      }
    }
    Map<String, String> java = new HashMap<>();
    java.put(SaslConfigs.SASL_JAAS_CONFIG, jaas + ";");
    java.put(
        SaslConfigs.SASL_LOGIN_CALLBACK_HANDLER_CLASS,
        usesCallback(settings) ? ownHandler() : OAuthBearerLoginCallbackHandler.class.getName());
    copy(settings, ENDPOINT, java, ENDPOINT);
    copy(settings, SCOPE, java, SCOPE);
    copy(settings, CLIENT_ID, java, JAVA_CLIENT_ID);
    copy(settings, SECRET, java, JAVA_SECRET);
    return java;
  }

  private static String ownHandler() {
    String handler = System.getenv().getOrDefault(HANDLER_VARIABLE, "");
    KafkaAccess.require(
        !handler.isBlank(),
        "the brokers require a token from code of your own: set %s to the class of a Kafka login"
            + " callback handler. See docs/security.md",
        HANDLER_VARIABLE);
    return handler.strip();
  }
}
