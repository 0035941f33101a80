// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.signature.ClientKey;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class KeyGroupTest {
  private static final String JOB = "1".repeat(64);
  private static final Map<String, String> SITES = Map.of("north", "2".repeat(64));

  private static List<OpenerIdentity> servers(int count) {
    return Stream.generate(OpenerIdentity::generate).limit(count).toList();
  }

  private static KeyGroup agreed(List<OpenerIdentity> servers, Map<String, String> sites) {
    Map<String, String> identities = new HashMap<>();
    servers.forEach(each -> identities.put("o" + servers.indexOf(each), each.publicIdentity()));
    KeyGroup group = KeyGroup.propose(JOB, identities, sites);
    for (OpenerIdentity each : servers) {
      group = group.withDeal("o" + servers.indexOf(each), each.deal(group));
    }
    return group;
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 2, 3, 5})
  void thresholdOfServersUnmasksAndRelayedTextHasNoSecret(int count, @TempDir Path folder)
      throws IOException {
    List<OpenerIdentity> servers = servers(count);
    KeyGroup group = agreed(servers, SITES);
    Masks masks = new Masks(28);
    ExchangeKey site = ExchangeKey.generate();
    byte[] context = {7};
    long[] values = {5, -3, 0};
    masks.mask(values, Masks.seeds(site, group.openers(), context), 1, 0);

    List<Integer> answering =
        IntStream.rangeClosed(count - group.threshold() + 1, count).boxed().toList();
    for (int number : answering) {
      servers.get(number - 1).write(folder.resolve("identity" + number));
      OpenerKey key = OpenerIdentity.read(folder.resolve("identity" + number)).accept(group);
      long[] share =
          key.share(masks, List.of(key.seeds(site.publicKey(), context)), 1, 0, values.length);
      Arrays.setAll(
          values, i -> values[i] + masks.factor(number, answering) * share[i] % masks.prime());

      key.write(folder.resolve("key" + number));
      String[] secrets = Files.readAllLines(folder.resolve("key" + number)).get(2).split(" ");
      assertThat(group.toString()).doesNotContain(secrets);
    }
    masks.centre(values);
    assertThat(values).containsExactly(5, -3, 0);
  }

  @Test
  void groupWithFalseServerOrSiteSharesNoKeyWithRealOne() {
    List<OpenerIdentity> servers = servers(3);
    KeyGroup real = agreed(servers, SITES);
    assertThat(agreed(servers, SITES).fingerprint()).isEqualTo(real.fingerprint());
    for (KeyGroup forged :
        List.of(
            agreed(List.of(servers.get(0), servers.get(1), OpenerIdentity.generate()), SITES),
            agreed(servers, Map.of("north", "3".repeat(64))))) {
      assertThat(forged.fingerprint()).isNotEqualTo(real.fingerprint());
      assertThat(forged.openers().sets()).doesNotContainAnyElementsOf(real.openers().sets());
      assertThatThrownBy(() -> real.withDeal("o0", forged.deals().get("o0")))
          .hasMessageContaining("no valid signature");
    }
  }

  @Test
  void relayCannotReplaceEncryptionKeyOrDeal() {
    List<OpenerIdentity> servers = servers(3);
    KeyGroup real = agreed(servers, SITES);
    String replaced =
        real.members()
            .replace(
                servers.get(1).publicIdentity().substring(0, 64),
                ExchangeKey.generate().publicKey().toHex());
    assertThatThrownBy(() -> servers.get(0).deal(new KeyGroup(replaced, Map.of())))
        .hasMessageContaining("no valid signature");

    Map<String, String> deals = new HashMap<>(real.deals());
    deals.put(
        "o0",
        KeyGroup.signed(
            ClientKey.generate(), KeyGroup.DEAL + real.id(), deals.get("o0").split(":")[0]));
    assertThatThrownBy(() -> servers.get(2).accept(new KeyGroup(real.members(), deals)))
        .hasMessageContaining("signed by another party");
  }
}
