// SPDX-License-Identifier: Apache-2.0
package anabranch.client.invitation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class OAuthInvitationTest {

  private static final Path STORED = Path.of("src/test/resources/invitations/oauth.invite");
  private static final String MODULE =
      "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required";

  @Test
  void storedInvitationBecomesJavaProperties() throws IOException {
    Invitation invitation = Invitation.read(STORED);

    assertThat(invitation.isSecret()).isTrue();
    assertThat(invitation.access().toJava())
        .containsEntry("sasl.oauthbearer.client.credentials.client.id", "ann")
        .containsEntry("sasl.oauthbearer.client.credentials.client.secret", "test-only")
        .containsEntry(
            "sasl.jaas.config", MODULE + " extension_cluster=\"one\" extension_pool=\"two\";");
  }

  @Test
  void sitesJaasOptionsReplaceTheOperatorsCredentials() throws IOException {
    Map<String, String> operator =
        Map.of(
            "security.protocol", "SASL_SSL",
            "sasl.mechanism", "OAUTHBEARER",
            "sasl.oauthbearer.token.endpoint.url", "https://login.example.org/token",
            "sasl.oauthbearer.scope", "admin",
            "sasl.oauthbearer.client.credentials.client.id", "operator",
            "sasl.oauthbearer.client.credentials.client.secret", "private");
    String site =
        MODULE
            + " clientId=\"ann\" clientSecret=\"test-only\" scope=\"kafka\""
            + " extension_pool=\"two\" extension_cluster=\"one\";";

    assertThat(KafkaAccess.ofSite(operator, Map.of("sasl.jaas.config", site)))
        .isEqualTo(Invitation.read(STORED).access());
  }

  @ParameterizedTest
  @CsvSource({
    "sasl.oauthbearer.token.endpoint.url, http://login.example.org/token, must be one https URL",
    "sasl.oauthbearer.token.endpoint.url, http://localhost.example.org/, must be one https URL",
    "sasl.oauthbearer.token.endpoint.url, file:///token, must be one https URL",
    "sasl.oauthbearer.extensions, a b=c, must be name=value pairs",
    "sasl.oauthbearer.method, default, cannot be used with a token callback",
    "sasl.oauthbearer.method, my.module:function, must be oidc",
    "sasl.password, any, cannot be used with sasl.mechanism OAUTHBEARER"
  })
  void unusableSettingIsNamed(String name, String value, String message) throws IOException {
    Map<String, String> settings = new HashMap<>(Invitation.read(STORED).access().settings());
    settings.put(name, value);

    assertThatIllegalArgumentException()
        .isThrownBy(() -> new KafkaAccess(settings))
        .withMessageContainingAll(name, message);
  }
}
