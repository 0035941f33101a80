// SPDX-License-Identifier: Apache-2.0
package anabranch.client.invitation;

import static anabranch.client.invitation.KafkaAccess.AUTHORITIES;
import static anabranch.client.invitation.KafkaAccess.CERTIFICATE;
import static anabranch.client.invitation.KafkaAccess.HOST_CHECK;
import static anabranch.client.invitation.KafkaAccess.KEY;
import static anabranch.client.invitation.KafkaAccess.MECHANISM;
import static anabranch.client.invitation.KafkaAccess.PASSWORD;
import static anabranch.client.invitation.KafkaAccess.PROTOCOL;
import static anabranch.client.invitation.KafkaAccess.UNCHECKED;
import static anabranch.client.invitation.KafkaAccess.USERNAME;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.config.SaslConfigs;
import org.apache.kafka.common.config.SslConfigs;
import org.apache.kafka.common.security.JaasContext;
import org.apache.kafka.common.security.ssl.DefaultSslEngineFactory;

/**
 * Finds out how a site connects, from properties of Kafka's Java client, which name files and
 * classes. Kafka's own code reads them, so what works there is understood here.
 *
 * <p>Whoever invites may do more than a client, so nothing of his own login is passed on: the site
 * has one of its own, or there is no invitation.
 */
final class SiteAccess {

  /** What says who somebody is. */
  private static final Set<String> LOGIN =
      Set.of(
          SaslConfigs.SASL_JAAS_CONFIG,
          USERNAME,
          PASSWORD,
          OAuthSettings.CLIENT_ID,
          OAuthSettings.SECRET,
          OAuthSettings.JAVA_CLIENT_ID,
          OAuthSettings.JAVA_SECRET,
          OAuthSettings.SCOPE,
          SslConfigs.SSL_KEYSTORE_LOCATION_CONFIG,
          SslConfigs.SSL_KEYSTORE_PASSWORD_CONFIG,
          SslConfigs.SSL_KEYSTORE_KEY_CONFIG,
          SslConfigs.SSL_KEYSTORE_CERTIFICATE_CHAIN_CONFIG,
          SslConfigs.SSL_KEY_PASSWORD_CONFIG);

  /** Who may have signed the brokers' certificates: a site has all of it from one side. */
  private static final Set<String> AUTHORITIES_OF_JAVA =
      Set.of(
          SslConfigs.SSL_TRUSTSTORE_LOCATION_CONFIG,
          SslConfigs.SSL_TRUSTSTORE_PASSWORD_CONFIG,
          SslConfigs.SSL_TRUSTSTORE_CERTIFICATES_CONFIG,
          SslConfigs.SSL_TRUSTSTORE_TYPE_CONFIG);

  private static final Set<String> OTHERS =
      Set.of(PROTOCOL, MECHANISM, SslConfigs.SSL_KEYSTORE_TYPE_CONFIG, HOST_CHECK);

  private static final Base64.Encoder LINES =
      Base64.getMimeEncoder(64, "\n".getBytes(StandardCharsets.US_ASCII));

  private final Map<String, String> java = new HashMap<>();
  private final Map<String, String> found = new HashMap<>();

  private SiteAccess(Map<String, String> java) {
    this.java.putAll(java);
    this.java.values().removeIf(String::isEmpty);
  }

  /**
   * @see KafkaAccess#ofSite
   */
  static KafkaAccess find(Map<String, String> inviting, Map<String, String> site) {
    requireKnown(site.keySet());
    Map<String, String> all = new HashMap<>(inviting);
    all.keySet().removeAll(LOGIN);
    if (site.keySet().stream().anyMatch(AUTHORITIES_OF_JAVA::contains)) {
      all.keySet().removeAll(AUTHORITIES_OF_JAVA);
    }
    if (OAuthSettings.usesCallback(site)) {
      all.remove(OAuthSettings.ENDPOINT);
    }
    all.putAll(site);
    SiteAccess access = new SiteAccess(all);
    String protocol = all.getOrDefault(PROTOCOL, "PLAINTEXT").toUpperCase(Locale.ROOT);
    access.found.put(PROTOCOL, protocol);
    if (KafkaAccess.isSasl(protocol)) {
      access.findPassword();
    } else if (OAuthSettings.usesCallback(site)) {
      throw new IllegalArgumentException(
          "a token callback needs the security.protocol SASL_SSL, not " + protocol);
    }
    if (KafkaAccess.isTls(protocol)) {
      // In Java nothing is what switches it off.
      if (Set.of("", UNCHECKED).contains(all.getOrDefault(HOST_CHECK, "https"))) {
        access.found.put(HOST_CHECK, UNCHECKED);
      }
      access.findCertificates();
      boolean asked = inviting.keySet().stream().anyMatch(SiteAccess::isCertificate);
      boolean answered = site.keySet().stream().anyMatch(SiteAccess::isCertificate);
      if (asked && !answered && !KafkaAccess.isSasl(protocol)) {
        throw new IllegalArgumentException(
            "the brokers require a client certificate, and yours is not shared: pass the"
                + " site's own as ssl.keystore.location, or an empty value if sites need none");
      }
    }
    return new KafkaAccess(access.found);
  }

  static KafkaAccess own(Map<String, String> given) {
    // This applies the config providers.
    Map<String, String> properties =
        new AbstractConfig(new ConfigDef(), given, /* doLog= */ false).originalsStrings();
    Map<String, String> login = new HashMap<>(properties);
    login.keySet().retainAll(LOGIN);
    if (OAuthSettings.needsCallback(properties)
        && properties.getOrDefault(PROTOCOL, "").toUpperCase(Locale.ROOT).startsWith("SASL")) {
      login.keySet().removeIf(name -> name.startsWith("sasl."));
      login.putAll(KafkaAccess.TOKEN_CALLBACK);
    }
    return find(properties, login);
  }

  private static void requireKnown(Set<String> names) {
    Set<String> known = new TreeSet<>(LOGIN);
    known.addAll(AUTHORITIES_OF_JAVA);
    known.addAll(OTHERS);
    known.addAll(OAuthSettings.NAMES);
    for (String name : names) {
      if (!known.contains(name)) {
        throw new IllegalArgumentException(
            "property '%s' cannot be passed on to clients in other languages, only %s"
                .formatted(name, String.join(", ", known)));
      }
    }
  }

  private static boolean isCertificate(String name) {
    return name.equals(SslConfigs.SSL_KEYSTORE_LOCATION_CONFIG)
        || name.equals(SslConfigs.SSL_KEYSTORE_KEY_CONFIG);
  }

  private void findPassword() {
    KafkaAccess.requireMechanism(java.get(MECHANISM));
    copy(MECHANISM);
    if (java.get(MECHANISM).equals(OAuthSettings.MECHANISM)) {
      Map<String, ?> options =
          java.containsKey(SaslConfigs.SASL_JAAS_CONFIG)
              ? JaasContext.loadClientContext(parsed()).configurationEntries().get(0).getOptions()
              : Map.of();
      found.putAll(OAuthSettings.fromJava(java, options));
      return;
    }
    copy(USERNAME);
    copy(PASSWORD);
    if (java.containsKey(SaslConfigs.SASL_JAAS_CONFIG)) {
      List<AppConfigurationEntry> modules =
          JaasContext.loadClientContext(parsed()).configurationEntries();
      found.put(USERNAME, JaasContext.configEntryOption(modules, "username", null));
      found.put(PASSWORD, JaasContext.configEntryOption(modules, "password", null));
      found.values().removeIf(value -> value == null);
    }
    if (!found.containsKey(USERNAME) || !found.containsKey(PASSWORD)) {
      throw new IllegalArgumentException(
          "the brokers require a password, and yours is not shared: pass the site's own"
              + " as sasl.username and sasl.password");
    }
  }

  private void copy(String name) {
    if (java.containsKey(name)) {
      found.put(name, java.get(name));
    }
  }

  private void findCertificates() {
    try (DefaultSslEngineFactory stores = new DefaultSslEngineFactory()) {
      stores.configure(parsed());
      if (stores.truststore() != null) {
        found.put(AUTHORITIES, authorities(stores.truststore()));
      }
      if (stores.keystore() != null) {
        findOwnCertificate(stores.keystore());
      }
    } catch (KafkaException e) {
      Throwable reason = e;
      while (reason.getCause() != null && !(reason instanceof IOException)) {
        reason = reason.getCause();
      }
      throw new IllegalArgumentException(
          reason == e ? e.getMessage() : e.getMessage() + ": " + reason.getMessage(), e);
    } catch (GeneralSecurityException e) {
      throw new IllegalArgumentException("a key cannot be read: " + e.getMessage(), e);
    }
  }

  private Map<String, Object> parsed() {
    // The classes of a login library are not passed on, so they need not be here.
    Map<String, String> values = new HashMap<>(java);
    values.keySet().removeIf(name -> name.startsWith("sasl.") && name.endsWith(".class"));
    return new ConfigDef().withClientSslSupport().withClientSaslSupport().parse(values);
  }

  private static String authorities(KeyStore store) throws GeneralSecurityException {
    List<Certificate> trusted = new ArrayList<>();
    for (String alias : Collections.list(store.aliases())) {
      if (store.isCertificateEntry(alias)) {
        trusted.add(store.getCertificate(alias));
      }
    }
    if (trusted.isEmpty()) {
      throw new IllegalArgumentException("the truststore has no CA certificate");
    }
    return pem(trusted);
  }

  private void findOwnCertificate(KeyStore store) throws GeneralSecurityException {
    List<String> keys = new ArrayList<>();
    for (String alias : Collections.list(store.aliases())) {
      if (store.isKeyEntry(alias)) {
        keys.add(alias);
      }
    }
    if (keys.size() != 1) {
      throw new IllegalArgumentException(
          "the keystore has %d private keys, expected one".formatted(keys.size()));
    }
    String password =
        java.getOrDefault(
            SslConfigs.SSL_KEY_PASSWORD_CONFIG,
            java.getOrDefault(SslConfigs.SSL_KEYSTORE_PASSWORD_CONFIG, ""));
    byte[] key = store.getKey(keys.get(0), password.toCharArray()).getEncoded();
    found.put(KEY, pem("PRIVATE KEY", key));
    found.put(CERTIFICATE, pem(List.of(store.getCertificateChain(keys.get(0)))));
  }

  private static String pem(List<Certificate> certificates) throws GeneralSecurityException {
    StringBuilder text = new StringBuilder();
    for (Certificate certificate : certificates) {
      text.append(pem("CERTIFICATE", certificate.getEncoded()));
    }
    return text.toString();
  }

  private static String pem(String type, byte[] content) {
    return "-----BEGIN %s-----\n%s\n-----END %1$s-----\n"
        .formatted(type, LINES.encodeToString(content));
  }
}
