// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.privacy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import anabranch.protocol.Bytes;
import anabranch.protocol.message.Envelope;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.util.Arrays;
import java.util.HexFormat;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Envelopes of every HPKE implementation that either language has used. Python opens them too. */
class StoredEnvelopesTest {

  private static final HexFormat HEX = HexFormat.of();

  @Test
  void storedEnvelopesOpen() throws IOException {
    JsonNode stored =
        new ObjectMapper()
            .readTree(StoredEnvelopesTest.class.getResourceAsStream("/envelopes.json"));
    ExchangeKey key = new ExchangeKey(HEX.parseHex(stored.get("secret").asText()));

    assertThat(key.publicKey().toHex()).isEqualTo(stored.get("public").asText());
    assertThat(stored.findValuesAsText("sealedBy").stream().distinct()).hasSize(4);
    for (JsonNode each : stored.get("envelopes")) {
      String purpose = Envelope.purpose(each.get("federation").asText());
      // An envelope is usually a slice of its record.
      byte[] record = HEX.parseHex("abcd" + each.get("envelope").asText() + "ef");
      assertThat(key.open(purpose, new Bytes(record, 2, record.length - 3)))
          .as(each.get("sealedBy").asText())
          .contains(HEX.parseHex(each.get("content").asText()));
    }
  }

  @Test
  void truncatedEnvelopesDoNotOpen() {
    ExchangeKey key = ExchangeKey.generate();
    byte[] sealed = ExchangeKey.seal(key.publicKey().toHex(), "p", new byte[5]).toArray();

    assertThat(sealed).hasSize(5 + ExchangeKey.OVERHEAD_BYTES);
    for (int length = 0; length < sealed.length; length++) {
      assertThat(key.open("p", Bytes.of(Arrays.copyOf(sealed, length)))).isEmpty();
    }
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "ab",
        "0000000000000000000000000000000000000000000000000000000000000000",
        "0100000000000000000000000000000000000000000000000000000000000080",
        "e0eb7a7c3b41b8ae1656e3faf19fc46ada098deb9c32b1fd866205165f49b800",
        "eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f"
      })
  void invalidPointIsNeitherARecipientNorASender(String point) {
    assertThatIllegalArgumentException()
        .isThrownBy(() -> ExchangeKey.seal(point, "p", new byte[1]))
        .withMessageContaining("not a valid X25519 public key");
    assertThat(ExchangeKey.generate().open("p", Bytes.of(HEX.parseHex(point + "00".repeat(20)))))
        .isEmpty();
  }
}
