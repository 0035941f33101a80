// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.topic.KafkaConnection;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.errors.ClusterAuthorizationException;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.SslAuthenticationException;
import org.apache.kafka.common.errors.TimeoutException;

/** How a client can try to be somebody else, with all that lies on its own machine. */
final class ForgedLogins {

  private static final String KEY =
      "openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=job"
          + " -keyout forged.key -out forged.csr\n";

  private final SecuredFederation federation;
  private final String client;

  /**
   * @param client that has a certificate and a password
   */
  ForgedLogins(SecuredFederation federation, String client) {
    this.federation = federation;
    this.client = client;
  }

  List<Attempt> attempts() throws Exception {
    SecurityPage.shell(
        federation.directory(),
        KEY
            + "openssl x509 -req -in forged.csr -signkey forged.key -days 9 -out alone.crt\n"
            + "cat forged.key alone.crt > alone.pem\n"
            + "openssl x509 -req -in forged.csr -CA %1$s.crt -CAkey %1$s.key -days 9 -out heir.crt\n"
                .formatted(client)
            + "cat forged.key heir.crt %s.crt > heir.pem\n".formatted(client));
    Map<String, Object> password = new HashMap<>(federation.connection(client).properties());
    password.put("bootstrap.servers", federation.door(9093));
    Map<String, Object> asJob = new HashMap<>(password);
    asJob.computeIfPresent(
        "sasl.jaas.config",
        (key, jaas) -> jaas.toString().replace("username=\"" + client, "username=\"job"));
    List<Attempt> attempts = new ArrayList<>();
    attempts.add(
        Attempt.at(
            "log in as the job with its own password",
            SaslAuthenticationException.class,
            () -> logIn(asJob)));
    attempts.add(
        Attempt.at(
            "log in without a certificate",
            SslAuthenticationException.class,
            () -> logIn(certificate(null))));
    attempts.add(
        Attempt.at(
            "log in by a certificate as the job that nobody has signed",
            SslAuthenticationException.class,
            () -> logIn(certificate("alone"))));
    attempts.add(
        Attempt.at(
            "log in by a certificate as the job that its own has signed",
            SslAuthenticationException.class,
            () -> logIn(certificate("heir"))));
    attempts.add(
        Attempt.at(
            "talk to a broker without encryption",
            TimeoutException.class,
            () ->
                logIn(
                    Map.of(
                        "bootstrap.servers",
                        federation.door(9093),
                        "default.api.timeout.ms",
                        "2000",
                        "request.timeout.ms",
                        "1000"))));
    attempts.add(
        Attempt.at(
            "ask a controller, past the brokers, who may do what",
            ClusterAuthorizationException.class,
            this::askController));
    return attempts;
  }

  /** What takes a certificate of that name to the brokers. */
  private Map<String, Object> certificate(String name) throws Exception {
    KafkaConnection own = federation.connection("hospital-1");
    Map<String, Object> properties = new HashMap<>(own.properties());
    properties.put("bootstrap.servers", own.bootstrapServers());
    if (name == null) {
      properties.remove("ssl.keystore.type");
      properties.remove("ssl.keystore.location");
    } else {
      properties.put(
          "ssl.keystore.location", federation.directory().resolve(name + ".pem").toString());
    }
    return properties;
  }

  private static RecordMetadata logIn(Map<String, Object> properties) throws Exception {
    try (Admin admin = Admin.create(properties)) {
      admin.describeCluster().clusterId().get();
    }
    return null;
  }

  private RecordMetadata askController() throws Exception {
    Map<String, Object> properties = certificate(client);
    properties.remove("bootstrap.servers");
    properties.put("bootstrap.controllers", federation.door(9094));
    try (Admin admin = Admin.create(properties)) {
      admin.describeAcls(AclBindingFilter.ANY).values().get();
    }
    return null;
  }
}
