// SPDX-License-Identifier: Apache-2.0
package anabranch.client.invitation;

import anabranch.protocol.Internal;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.kafka.clients.CommonClientConfigs;
import org.apache.kafka.common.config.SaslConfigs;
import org.apache.kafka.common.config.SslConfigs;

/**
 * How a Kafka client connects and logs in, for one in any language: values and no files, by the
 * names that librdkafka gives them.
 *
 * @param settings of these names alone, see {@code docs/invitation.md}
 */
public record KafkaAccess(Map<String, String> settings) {

  static final String PROTOCOL = "security.protocol";
  static final String MECHANISM = "sasl.mechanism";
  static final String USERNAME = "sasl.username";
  static final String PASSWORD = "sasl.password";
  static final String AUTHORITIES = "ssl.ca.pem";
  static final String CERTIFICATE = "ssl.certificate.pem";
  static final String KEY = "ssl.key.pem";
  static final String HOST_CHECK = "ssl.endpoint.identification.algorithm";
  static final String UNCHECKED = "none";
  static final String MSK_IAM = "AWS_MSK_IAM";

  /** The site's properties for a login with a token callback. */
  @Internal
  public static final Map<String, String> TOKEN_CALLBACK =
      Map.of(MECHANISM, OAuthSettings.MECHANISM, OAuthSettings.METHOD, OAuthSettings.CALLBACK);

  private static final String PEM = "PEM";

  private static final Set<String> PROTOCOLS =
      Set.of("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL");

  /** By the class that logs in with them in Java. */
  private static final Map<String, String> MECHANISMS =
      Map.of(
          "PLAIN", "org.apache.kafka.common.security.plain.PlainLoginModule",
          "SCRAM-SHA-256", "org.apache.kafka.common.security.scram.ScramLoginModule",
          "SCRAM-SHA-512", "org.apache.kafka.common.security.scram.ScramLoginModule");

  private static final Set<String> OF_PASSWORD = Set.of(USERNAME, PASSWORD);
  private static final Set<String> OF_TLS = Set.of(AUTHORITIES, CERTIFICATE, KEY, HOST_CHECK);

  /**
   * @throws IllegalArgumentException if a setting is unknown, missing or beside the point
   */
  public KafkaAccess {
    settings = Map.copyOf(settings);
    String protocol = settings.get(PROTOCOL);
    requireOneOf(PROTOCOL, protocol, PROTOCOLS);
    boolean oauth = OAuthSettings.MECHANISM.equals(settings.get(MECHANISM));
    for (String name : new TreeSet<>(settings.keySet())) {
      boolean known =
          name.equals(PROTOCOL)
              || isSasl(protocol) && isOfSasl(name)
              || isTls(protocol) && OF_TLS.contains(name);
      require(known, "%s cannot be used with %s %s", name, PROTOCOL, protocol);
    }
    if (isSasl(protocol)) {
      requireMechanism(settings.get(MECHANISM));
      for (String name : new TreeSet<>(oauth ? OF_PASSWORD : OAuthSettings.NAMES)) {
        require(
            !settings.containsKey(name),
            "%s cannot be used with %s %s",
            name,
            MECHANISM,
            settings.get(MECHANISM));
      }
    }
    if (oauth) {
      OAuthSettings.validate(settings);
    } else if (isSasl(protocol)) {
      require(
          settings.containsKey(USERNAME) && settings.containsKey(PASSWORD),
          "%s or %s is missing",
          USERNAME,
          PASSWORD);
    }
    require(
        settings.containsKey(CERTIFICATE) == settings.containsKey(KEY),
        "%s and %s are both required",
        CERTIFICATE,
        KEY);
    require(
        UNCHECKED.equals(settings.getOrDefault(HOST_CHECK, UNCHECKED)),
        "%s must be %s or omitted",
        HOST_CHECK,
        UNCHECKED);
  }

  static void requireMechanism(String mechanism) {
    Set<String> all = new TreeSet<>(MECHANISMS.keySet());
    all.add(OAuthSettings.MECHANISM);
    require(
        !MSK_IAM.equals(mechanism),
        "only Java clients have the mechanism %s: invite sites with --token-callback",
        MSK_IAM);
    requireOneOf(MECHANISM, mechanism, all);
  }

  private static void requireOneOf(String name, String value, Set<String> allowed) {
    require(
        value != null && allowed.contains(value),
        "%s is %s, expected one of %s",
        name,
        value == null ? "missing" : value,
        String.join(", ", new TreeSet<>(allowed)));
  }

  static void require(boolean holds, String message, Object... values) {
    if (!holds) {
      throw new IllegalArgumentException(message.formatted(values));
    }
  }

  static boolean isKnown(String name) {
    return name.equals(PROTOCOL) || isOfSasl(name) || OF_TLS.contains(name);
  }

  private static boolean isOfSasl(String name) {
    return name.equals(MECHANISM)
        || OF_PASSWORD.contains(name)
        || OAuthSettings.NAMES.contains(name);
  }

  static boolean isSasl(String protocol) {
    return protocol.startsWith("SASL_");
  }

  static boolean isTls(String protocol) {
    return protocol.endsWith("SSL");
  }

  /**
   * How a site connects, from properties of Kafka's Java client. Those that are not about security
   * are left out: timeouts and sizes are each client's own.
   *
   * @param inviting by which whoever invites connects. What says who he is is not passed on
   * @param site that are the site's, over the others: {@code sasl.username} and {@code
   *     sasl.password}, or {@code ssl.keystore.location}, and whatever else is different for it
   * @throws IllegalArgumentException if the site lacks a login of its own, a file cannot be read,
   *     or the way to log in is one that not every client has; the message says what to do
   */
  public static KafkaAccess ofSite(Map<String, String> inviting, Map<String, String> site) {
    return SiteAccess.find(inviting, site);
  }

  /** Translates the properties of a Java client, including its own login. */
  @Internal
  public static KafkaAccess ofJavaClient(Map<String, String> properties) {
    return SiteAccess.own(properties);
  }

  /** Whether brokers are told who somebody is. */
  boolean hasLogin() {
    return settings.containsKey(PASSWORD)
        || settings.containsKey(OAuthSettings.SECRET)
        || settings.containsKey(KEY);
  }

  /** The same for Kafka's own client, with the certificates as values too. */
  Map<String, String> toJava() {
    Map<String, String> java = new HashMap<>();
    String protocol = settings.get(PROTOCOL);
    java.put(CommonClientConfigs.SECURITY_PROTOCOL_CONFIG, protocol);
    String mechanism = settings.get(MECHANISM);
    if (OAuthSettings.MECHANISM.equals(mechanism)) {
      java.put(SaslConfigs.SASL_MECHANISM, mechanism);
      java.putAll(OAuthSettings.toJava(settings));
    } else if (isSasl(protocol)) {
      java.put(SaslConfigs.SASL_MECHANISM, mechanism);
      java.put(
          SaslConfigs.SASL_JAAS_CONFIG,
          "%s required username=%s password=%s;"
              .formatted(
                  MECHANISMS.get(mechanism),
                  quoted(settings.get(USERNAME)),
                  quoted(settings.get(PASSWORD))));
    }
    if (settings.containsKey(AUTHORITIES)) {
      java.put(SslConfigs.SSL_TRUSTSTORE_TYPE_CONFIG, PEM);
      java.put(SslConfigs.SSL_TRUSTSTORE_CERTIFICATES_CONFIG, settings.get(AUTHORITIES));
    }
    if (settings.containsKey(KEY)) {
      java.put(SslConfigs.SSL_KEYSTORE_TYPE_CONFIG, PEM);
      java.put(SslConfigs.SSL_KEYSTORE_CERTIFICATE_CHAIN_CONFIG, settings.get(CERTIFICATE));
      java.put(SslConfigs.SSL_KEYSTORE_KEY_CONFIG, settings.get(KEY));
    }
    if (settings.containsKey(HOST_CHECK)) {
      java.put(SslConfigs.SSL_ENDPOINT_IDENTIFICATION_ALGORITHM_CONFIG, "");
    }
    return java;
  }

  /** Whole: the end of a line would end the text too, and what follows would name other classes. */
  static String quoted(String value) {
    String escaped =
        value.replace("\\", "\\\\").replace("\"", "\\\"").replace("\n", "\\n").replace("\r", "\\r");
    return '"' + escaped + '"';
  }

  /** What it is about, without what is secret. */
  @Override
  public String toString() {
    return settings.get(PROTOCOL);
  }
}
