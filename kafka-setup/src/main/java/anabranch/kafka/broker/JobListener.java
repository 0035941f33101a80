// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.Map;
import java.util.Properties;

/**
 * How the jobs in a secured broker's own process reach it. Without TLS, an update is not encrypted
 * and decrypted again, and the broker sends it straight from the page cache.
 *
 * <p>Other users of the machine can connect to loopback, but cannot read its traffic. The listener
 * therefore requires a password, which is new at each start and is given to no other process.
 *
 * @param address as {@code host:port}
 * @param login the client properties that replace those for the other listeners
 */
public record JobListener(String address, Map<String, String> login) {

  private static final String NAME = "JOB";
  private static final String USER = "job";
  private static final String PROTOCOL = "SASL_PLAINTEXT";
  private static final String MECHANISM = "PLAIN";
  private static final String MODULE =
      "org.apache.kafka.common.security.plain.PlainLoginModule required";

  public JobListener {
    login = Map.copyOf(login);
  }

  /** Whether an entry of {@code advertised.listeners} is this listener. */
  public static boolean isAt(String listener) {
    return listener.startsWith(NAME + "://127.0.0.1:");
  }

  /** Adds the listener to the configuration of a broker that has logins. */
  static JobListener addTo(Properties broker) {
    int port = FreePort.find();
    while (broker.getProperty("listeners").contains(":" + port)) {
      port = FreePort.find();
    }
    // Not localhost, whose IPv6 address another user could listen on.
    String address = "127.0.0.1:" + port;
    byte[] random = new byte[24];
    new SecureRandom().nextBytes(random);
    String password = HexFormat.of().formatHex(random);
    append(broker, "listeners", ",%s://%s".formatted(NAME, address));
    append(broker, "advertised.listeners", ",%s://%s".formatted(NAME, address));
    append(broker, "listener.security.protocol.map", ",%s:%s".formatted(NAME, PROTOCOL));
    append(broker, "super.users", ";User:" + USER);
    broker.put("listener.name.job.sasl.enabled.mechanisms", MECHANISM);
    broker.put(
        "listener.name.job.plain.sasl.jaas.config",
        "%s user_%s=\"%s\";".formatted(MODULE, USER, password));
    return new JobListener(
        address,
        Map.of(
            "security.protocol",
            PROTOCOL,
            "sasl.mechanism",
            MECHANISM,
            "sasl.jaas.config",
            "%s username=\"%s\" password=\"%s\";".formatted(MODULE, USER, password)));
  }

  private static void append(Properties broker, String key, String more) {
    broker.put(key, broker.getProperty(key) + more);
  }

  /** Omits the password. */
  @Override
  public String toString() {
    return address;
  }
}
