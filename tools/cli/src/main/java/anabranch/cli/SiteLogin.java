// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.invitation.KafkaAccess;
import anabranch.client.invitation.LocalLogin;
import anabranch.client.link.Bandwidth;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.security.Logins;
import anabranch.kafka.security.Role;
import java.util.List;
import java.util.Map;

/** Creates and revokes the broker logins of one name on {@code serve}. */
record SiteLogin(FederationConfig config, String name) {

  /** Generates credentials, which the broker does not know until {@link #create}. */
  KafkaAccess generate(LocalLogin operator) {
    return new KafkaAccess(
        Map.of(
            "security.protocol", "SASL_SSL",
            "sasl.mechanism", Logins.MECHANISM.mechanismName(),
            "sasl.username", Logins.newUser(config.topics(), name),
            "sasl.password", Logins.newPassword(),
            "ssl.ca.pem", operator.access().settings().get("ssl.ca.pem")));
  }

  /** The name's logins, including revoked ones. */
  List<Logins.Login> existing() {
    try (Logins logins = connect()) {
      return logins.named(name);
    }
  }

  /** Creates the login, and revokes the name's earlier ones. */
  void create(KafkaAccess access, Role role, Bandwidth upload) {
    try (Logins logins = connect()) {
      revoke(logins);
      logins.create(
          access.settings().get("sasl.username"),
          access.settings().get("sasl.password"),
          role,
          (double) upload.bitsPerSecond() / Byte.SIZE);
    }
  }

  /** Returns whether the name has ever had a login. */
  boolean revoke() {
    try (Logins logins = connect()) {
      return revoke(logins);
    }
  }

  private boolean revoke(Logins logins) {
    List<Logins.Login> all = logins.named(name);
    all.stream().filter(each -> each.role() != null).forEach(each -> logins.revoke(each.user()));
    return !all.isEmpty();
  }

  private Logins connect() {
    FederationOptions.reach(config);
    return new Logins(config.kafka().clientProperties(), config.topics());
  }
}
