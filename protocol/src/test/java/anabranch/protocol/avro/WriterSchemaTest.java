// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.Outcome;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.SplittableRandom;
import org.apache.avro.Schema;
import org.apache.avro.SchemaNormalization;
import org.apache.avro.io.Encoder;
import org.apache.avro.io.EncoderFactory;
import org.junit.jupiter.api.Test;

/** Self-describing records whose schema is costly, malformed or incomplete. */
class WriterSchemaTest {

  private static final ClientReceipt RECEIPT = new ClientReceipt(-5, 41, Outcome.LATE);
  private static final String SCHEMA = SchemaNormalization.toParsingForm(Records.RECEIPT.schema());

  @Test
  void limitsMatchPython() throws IOException {
    JsonNode cases =
        new ObjectMapper().readTree(new File("src/test/resources/evolution/added-types.json"));
    assertThat(cases).isNotEmpty();
    for (JsonNode each : cases) {
      byte[] record = receiptWith(each.get("type").toString(), "00");
      if (each.get("error").isNull()) {
        assertThat(Records.decodeClientReceipt(record))
            .as("%s", each.get("name"))
            .isEqualTo(RECEIPT);
      } else {
        assertIncompatible(record, each.get("error").asText());
      }
    }
  }

  @Test
  void oversizedAndMalformedSchemasAreRefused() throws IOException {
    assertIncompatible(receiptWith("\"int\"" + " ".repeat(65_536), "00"), "65536 bytes");
    assertIncompatible(receiptWith("[".repeat(60_000), "00"), "not a valid Avro schema");
    assertIncompatible(receiptWith("[\"int\",\"int\"]", "0000"), "not a valid Avro schema");
  }

  @Test
  void skippedFieldMustFitTheBody() throws IOException {
    assertIncompatible(
        receiptWith("{\"type\":\"array\",\"items\":\"double\"}", "808080808080808020"), "a block");
    assertIncompatible(receiptWith("\"bytes\"", "09"), "-5 bytes");
    assertIncompatible(receiptWith("\"int\"", "0000"), "1 bytes follow");
  }

  @Test
  void missingOrRetypedFieldIsNamed() throws IOException {
    assertIncompatible(
        receipt(SCHEMA.replace("planId", "plan"), ""), "ClientReceipt.planId is missing");
    assertIncompatible(
        receipt(SCHEMA.replace("\"long\"", "\"double\""), ""),
        "found double where this release expects long");
    assertThat(Records.decodeClientReceipt(receipt(SCHEMA.replace("\"long\"", "\"int\""), "")))
        .isEqualTo(RECEIPT);
  }

  @Test
  void recordOf7e029bcNamesTheMigration() {
    byte[] record = HexFormat.of().parseHex("c301608db6f0c76509f800");

    assertThatThrownBy(() -> Records.decodeAnnouncement(record))
        .hasMessageContainingAll("7e029bc", "anabranch migrate")
        .isInstanceOfSatisfying(
            UnreadableRecordException.class, e -> assertThat(e.isIncompatible()).isTrue());
  }

  @Test
  void everyBundledSchemaIsWithinTheLimits() {
    for (Schema schema : SchemaStore.load().all()) {
      String text = SchemaNormalization.toParsingForm(schema);
      assertThat(SchemaNormalization.toParsingForm(WriterSchema.parse(utf8(text)))).isEqualTo(text);
    }
  }

  /** Any other exception would stop the job, and another verdict would change a restored run. */
  @Test
  void mutatedUpdatesAreReadOrRefusedTheSameWayEveryTime() throws IOException {
    byte[] sound =
        SchemaEvolutionTest.withNote("ClientUpdate", Records.encode(SampleRecords.UPDATE));
    SplittableRandom random = new SplittableRandom(5);
    int read = 0;
    for (int i = 0; i < 3000; i++) {
      byte[] mutated = sound.clone();
      mutated[random.nextInt(10, sound.length)] =
          random.nextBoolean() ? sound[random.nextInt(sound.length)] : (byte) random.nextInt();
      Object verdict = verdict(mutated);
      assertThat(verdict(mutated)).isEqualTo(verdict);
      read += verdict.equals(false) ? 0 : 1;
    }
    assertThat(read).isBetween(1, 2999);
  }

  private static Object verdict(byte[] bytes) {
    try {
      return Records.UPDATE.decode(bytes);
    } catch (UnreadableRecordException e) {
      assertThat(e.getMessage()).hasSizeLessThan(500);
      return false;
    }
  }

  private static void assertIncompatible(byte[] record, String problem) {
    assertThatThrownBy(() -> Records.decodeClientReceipt(record))
        .hasMessageContainingAll(problem, "upgrade Anabranch")
        .isInstanceOfSatisfying(
            UnreadableRecordException.class, e -> assertThat(e.isIncompatible()).isTrue());
  }

  /** The receipt with one more field at its end. */
  private static byte[] receiptWith(String type, String hexValue) throws IOException {
    return receipt(
        SCHEMA.substring(0, SCHEMA.length() - 2) + ",{\"name\":\"note\",\"type\":" + type + "}]}",
        hexValue);
  }

  private static byte[] receipt(String schema, String hexSuffix) throws IOException {
    byte[] plain = Records.encode(RECEIPT);
    ByteArrayOutputStream body = new ByteArrayOutputStream();
    body.write(Arrays.copyOfRange(plain, RecordFormat.HEADER_BYTES, plain.length));
    body.write(HexFormat.of().parseHex(hexSuffix));
    ByteArrayOutputStream record = new ByteArrayOutputStream();
    record.write(HexFormat.of().parseHex("c3015fb2c1003ea91647"));
    Encoder encoder = EncoderFactory.get().directBinaryEncoder(record, null);
    encoder.writeString(schema);
    encoder.writeBytes(body.toByteArray());
    return record.toByteArray();
  }

  private static byte[] utf8(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
