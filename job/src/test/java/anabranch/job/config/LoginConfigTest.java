// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Topic.Party;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Secrets and principals in a configuration. */
class LoginConfigTest {

  private static final String JAAS = "kafka.properties.sasl.jaas.config=";
  private static final String MODULE =
      "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"job\" ";

  @TempDir Path folder;

  private static List<String> with(String... settings) {
    List<String> all =
        new ArrayList<>(List.of("federation=f", "kafka.bootstrap-servers=localhost:1"));
    all.addAll(List.of(settings));
    return all;
  }

  private static FederationConfig load(String... settings) throws ConfigException {
    return FederationConfigLoader.load(null, with(settings));
  }

  @Test
  void everyUnresolvedReferenceIsNamedWithItsMachine() {
    assertThatThrownBy(
            () -> load("kafka.properties.a=${ANABRANCH_UNSET} ${file:absent.txt} ${file:.}"))
        .hasMessageMatching(
            "(?s).*3 errors.*\\$\\{ANABRANCH_UNSET} is not set in the environment .* on \\S+"
                + ".*\\$\\{file:absent.txt} does not exist on \\S+: there is no .+absent.txt"
                + ".*\\$\\{file:.} cannot be read on .*");
  }

  @Test
  void escapesAndProvidersAreLeftToKafka() throws ConfigException {
    assertThat(load("kafka.properties.a=${$}{PATH} ${dir:/etc/login:jaas}").kafka().properties())
        .containsEntry("a", "${PATH} ${dir:/etc/login:jaas}");
  }

  @ParameterizedTest
  @ValueSource(strings = {"password=\"one\"Zq7\";", "password=\"Zq7\"", "password Zq7;"})
  void malformedLoginIsRefusedWithoutQuotingIt(String end) {
    assertThatThrownBy(
            () -> load("kafka.properties.security.protocol=SASL_SSL", JAAS + MODULE + end))
        .hasMessageContaining("sasl.jaas.config: expected one login")
        .hasMessageNotContaining("Zq7");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "kafka.properties:\n  sasl.jaas.config=Module required password=\"Zq7\";",
        "kafka.properties:\n  ssl.key.password:Zq7",
        "kafka:\n  ssl.key.password=Zq7",
        "sasl.oauthbearer.client.credentials.client.secret=Zq7",
        "aggregation.rule: absent(api-token=Zq7)"
      })
  void misplacedSecretIsNotQuoted(String yaml) throws IOException {
    Path file = Files.writeString(folder.resolve("federation.yaml"), yaml);

    assertThatThrownBy(() -> FederationConfigLoader.load(file, with()))
        .isInstanceOf(ConfigException.class)
        .hasMessageNotContaining("Zq7");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "sasl.oauthbearer.assertion.private.key.passphrase",
        "vendor.api.token",
        "basic.auth.user.info",
        "ssl.keystore.key"
      })
  void secretIsNeitherShownNorPrinted(String name) throws ConfigException {
    String setting = "kafka.properties.%s=Zq7".formatted(name);

    assertThat(FederationConfigLoader.effective(null, with(setting)).toString())
        .doesNotContain("Zq7");
    assertThat(load(setting).kafka().toString()).doesNotContain("Zq7");
  }

  @Test
  void mappedPrincipalsAreClients() throws ConfigException {
    FederationConfig config =
        load(
            "kafka.users.clients=User:west", "kafka.principals.east.example=User:CN=east,O=Clinic");

    assertThat(config.kafka().users().get(Party.CLIENT))
        .containsExactly("User:west", "User:CN=east,O=Clinic");
  }

  @ParameterizedTest
  @CsvSource({
    "kafka.principals.west=sa-2, expected one principal",
    "kafka.principals.west=User:*, expected one principal",
    "kafka.principals.west=User:sa-1, is also in kafka.principals.east",
    "kafka.users.job=User:sa-1, is also in kafka.users.job",
    "kafka.principals.a b=User:sa-2, expected the name of a site"
  })
  void ambiguousPrincipalIsRefused(String setting, String problem) {
    assertThatThrownBy(() -> load("kafka.principals.east=User:sa-1", setting))
        .hasMessageContaining(problem);
  }
}
