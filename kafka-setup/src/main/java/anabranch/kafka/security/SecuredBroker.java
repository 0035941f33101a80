// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.security;

import anabranch.kafka.broker.FreePort;
import anabranch.kafka.broker.LocalBrokerSettings;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * The security settings of an embedded broker. These listeners require TLS and a login, because
 * other users of the machine and SSH tunnels reach loopback too. The public listener accepts only
 * the {@link Logins} of invitations, the controller's only the operator, and the local one both.
 * The broker adds a {@link anabranch.kafka.broker.JobListener} when it starts.
 *
 * @param operatorPassword letters and digits
 * @param hosts that the certificate names besides localhost
 * @param certificateLifetime of each server certificate
 */
public record SecuredBroker(
    CertificateAuthority authority,
    String operatorPassword,
    List<String> hosts,
    Duration certificateLifetime) {

  /** The super user. No invitation has this name, since theirs contain a dot. */
  public static final String OPERATOR = "operator";

  /** The SASL mechanism of the operator. */
  public static final String OPERATOR_MECHANISM = "PLAIN";

  private static final String SCRAM_LOGIN =
      "org.apache.kafka.common.security.scram.ScramLoginModule required;";

  /** The broker buffers each request, and shares its heap with the job. Kafka allows 100 MiB. */
  private static final int MAX_REQUEST_BYTES = 32 << 20;

  /**
   * A site on a fast link sends 4 MiB of records in a batch, which costs one request and one sync.
   * The broker keeps Kafka's usual limit for each record, and for a site's other topics.
   */
  private static final int MAX_BATCH_BYTES = 9 << 19;

  /** Of each listener that sites use. Their TLS is the largest part of a large round's work. */
  private static final int TLS_THREADS =
      Math.max(2, Math.min(8, Runtime.getRuntime().availableProcessors() / 2));

  /** Each holds TLS buffers on the shared heap. */
  private static final int MAX_CONNECTIONS = 4_096;

  /** Many sites may be behind one NAT address, but one address cannot take every connection. */
  private static final int MAX_CONNECTIONS_PER_ADDRESS = MAX_CONNECTIONS / 2;

  /** Returns the settings with the loopback listeners only. Their port must not be 0. */
  public LocalBrokerSettings closed(LocalBrokerSettings settings) {
    int controller = FreePort.find();
    while (controller == settings.port()) {
      controller = FreePort.find();
    }
    String local = "LOCAL://localhost:" + settings.port();
    String login =
        ("org.apache.kafka.common.security.plain.PlainLoginModule required"
                + " username=\"%1$s\" password=\"%2$s\" user_%1$s=\"%2$s\";")
            .formatted(OPERATOR, operatorPassword);
    Map<String, String> all = new HashMap<>(settings.properties());
    all.putAll(
        RenewingSslEngineFactory.properties(
            authority,
            Stream.concat(hosts.stream(), Stream.of("localhost")).distinct().toList(),
            certificateLifetime));
    all.put("controller.quorum.voters", "1@localhost:" + controller);
    all.put("listeners", local + ",CONTROLLER://localhost:" + controller);
    all.put("advertised.listeners", local);
    all.put("listener.security.protocol.map", "LOCAL:SASL_SSL,CONTROLLER:SASL_SSL,SITES:SASL_SSL");
    all.put("inter.broker.listener.name", "LOCAL");
    all.put("sasl.enabled.mechanisms", OPERATOR_MECHANISM);
    all.put("sasl.mechanism.inter.broker.protocol", OPERATOR_MECHANISM);
    all.put("sasl.mechanism.controller.protocol", OPERATOR_MECHANISM);
    all.put("listener.name.local.plain.sasl.jaas.config", login);
    all.put(
        "listener.name.local.sasl.enabled.mechanisms",
        OPERATOR_MECHANISM + "," + Logins.MECHANISM.mechanismName());
    all.put("listener.name.local.scram-sha-512.sasl.jaas.config", SCRAM_LOGIN);
    all.put("listener.name.controller.plain.sasl.jaas.config", login);
    all.put("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
    all.put("super.users", "User:" + OPERATOR);
    all.put("socket.request.max.bytes", Integer.toString(MAX_REQUEST_BYTES));
    all.put("listener.name.local.num.network.threads", Integer.toString(TLS_THREADS));
    all.put("message.max.bytes", Integer.toString(MAX_BATCH_BYTES));
    return settings.withProperties(all);
  }

  /**
   * Returns the settings with a listener for sites as well.
   *
   * @param address to which sites connect
   * @param bind where the broker listens for them
   */
  public LocalBrokerSettings open(LocalBrokerSettings settings, Endpoint address, Endpoint bind) {
    Map<String, String> all = new HashMap<>(closed(settings).properties());
    all.merge("listeners", ",SITES://" + bind, String::concat);
    all.merge("advertised.listeners", ",SITES://" + address, String::concat);
    all.put("listener.name.sites.num.network.threads", Integer.toString(TLS_THREADS));
    all.put("listener.name.sites.max.connections", Integer.toString(MAX_CONNECTIONS));
    all.put("max.connections.per.ip", Integer.toString(MAX_CONNECTIONS_PER_ADDRESS));
    // That limit spans all listeners, and tunnelled sites must not lock the job out.
    all.put("max.connections.per.ip.overrides", "127.0.0.1:" + Integer.MAX_VALUE);
    all.put("listener.name.sites.sasl.enabled.mechanisms", Logins.MECHANISM.mechanismName());
    all.put("listener.name.sites.scram-sha-512.sasl.jaas.config", SCRAM_LOGIN);
    return settings.withProperties(all);
  }

  /** Omits the password. */
  @Override
  public String toString() {
    return "SASL_SSL for " + hosts;
  }
}
