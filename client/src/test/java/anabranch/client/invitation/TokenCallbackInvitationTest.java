// SPDX-License-Identifier: Apache-2.0
package anabranch.client.invitation;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Invitations whose holders get their tokens with code of their own. */
class TokenCallbackInvitationTest {

  private static final Path STORED = Path.of("src/test/resources/invitations/callback.invite");
  private static final Map<String, String> IAM =
      Map.of(
          "security.protocol", "SASL_SSL",
          "sasl.mechanism", "AWS_MSK_IAM",
          "sasl.jaas.config", "vendor.LoginModule required profile=\"operator\";",
          "sasl.client.callback.handler.class", "vendor.Handler");
  private static final Map<String, String> OIDC =
      Map.of(
          "security.protocol", "SASL_SSL",
          "sasl.mechanism", "OAUTHBEARER",
          "sasl.login.callback.handler.class", "vendor.Handler",
          "sasl.oauthbearer.token.endpoint.url", "https://login.example.org/token",
          "sasl.oauthbearer.client.credentials.client.id", "operator",
          "sasl.oauthbearer.client.credentials.client.secret", "private");

  @Test
  void invitationHasNeitherTheOperatorsLoginNorAnyCode() throws IOException {
    KafkaAccess stored = Invitation.read(STORED).access();

    assertThat(KafkaAccess.ofSite(IAM, KafkaAccess.TOKEN_CALLBACK)).isEqualTo(stored);
    assertThat(KafkaAccess.ofSite(OIDC, KafkaAccess.TOKEN_CALLBACK)).isEqualTo(stored);
    assertThatThrownBy(stored::toJava).hasMessageContaining("set ANABRANCH_TOKEN_HANDLER");
  }

  @Test
  void errorsSayWhenToUseACallback() {
    assertThatThrownBy(() -> KafkaAccess.ofSite(IAM, Map.of()))
        .hasMessageContaining("--token-callback");
    assertThatThrownBy(() -> KafkaAccess.ofSite(Map.of(), KafkaAccess.TOKEN_CALLBACK))
        .hasMessageContaining("needs the security.protocol SASL_SSL");
  }

  @Test
  void operatorsPythonCommandsUseACallbackWhereJavaUsesALibrary() throws IOException {
    assertThat(KafkaAccess.ofJavaClient(IAM)).isEqualTo(Invitation.read(STORED).access());
  }

  @Test
  void operatorsLoginMayComeFromAConfigProvider(@TempDir Path folder) throws IOException {
    Files.writeString(folder.resolve("jaas"), "Module required username=\"a\" password=\"b\";");

    KafkaAccess access =
        KafkaAccess.ofJavaClient(
            Map.of(
                "security.protocol", "SASL_PLAINTEXT",
                "sasl.mechanism", "PLAIN",
                "config.providers", "dir",
                "config.providers.dir.class",
                    "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
                "sasl.jaas.config", "${dir:%s:jaas}".formatted(folder)));

    assertThat(access.settings()).containsEntry("sasl.password", "b");
  }
}
