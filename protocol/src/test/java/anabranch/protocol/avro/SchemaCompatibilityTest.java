// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import static org.apache.avro.SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.FieldSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Compares the schemas with the frozen copies of every release in src/test/resources/releases. */
class SchemaCompatibilityTest {

  static final List<String> RECORDS =
      List.of(
          "ClientCheckIn",
          "ClientUpdate",
          "Announcement",
          "ModelManifest",
          "ModelSegment",
          "ModelDelta",
          "ControlRecord",
          "ClientReceipt",
          "Envelope",
          "ClientSkip");

  private static final Path RELEASES = Path.of("src/test/resources/releases");
  private static final SchemaStore STORE = SchemaStore.load();

  @ParameterizedTest
  @FieldSource("RECORDS")
  @ValueSource(strings = "ClientMetrics")
  void everyReleasedVersionReadsAndIsReadByTheCurrentOne(String record) throws IOException {
    Schema current = STORE.current(record);

    assertThat(released(record))
        .isNotEmpty()
        .allSatisfy(version -> {
          assertThat(reads(current, version)).as("backward, " + version).isTrue();
          assertThat(reads(version, current)).as("forward, " + version).isTrue();
          assertThat(STORE.written(SchemaStore.fingerprint(version)))
              .as("change a copy of %s in src/main/avro/newer, not a released file", record)
              .isNotNull();
        });
  }

  /** A record in any other schema has to carry it, or deployed readers could not resolve it. */
  @Test
  void baselineIsExactlyTheFirstReleasedSchemas() throws IOException {
    Set<Long> first =
        Stream.concat(
                schemasIn(RELEASES.resolve("42278f1d")).stream(),
                schemasIn(RELEASES.resolve("e8369d43")).stream())
            .map(SchemaStore::fingerprint)
            .collect(Collectors.toSet());

    assertThat(STORE.all().stream().map(SchemaStore::fingerprint).filter(SchemaStore::isBaseline))
        .hasSize(10)
        .containsExactlyInAnyOrderElementsOf(first);
  }

  /** Plain programs, such as the one in docs/protocol.md, read records with these files. */
  @ParameterizedTest
  @FieldSource("RECORDS")
  void theFileWithTheRecordsNameStaysItsFirstSchema(String record) throws IOException {
    Schema schema = SchemaStore.parse(Files.readString(Path.of("src/main/avro", record + ".avsc")));

    assertThat(SchemaStore.isBaseline(SchemaStore.fingerprint(schema))).isTrue();
  }

  private static List<Schema> released(String record) throws IOException {
    return schemasIn(RELEASES).stream().filter(schema -> schema.getName().equals(record)).toList();
  }

  private static List<Schema> schemasIn(Path folder) throws IOException {
    List<Schema> schemas = new ArrayList<>();
    try (Stream<Path> files = Files.walk(folder)) {
      for (Path file : files.filter(each -> each.toString().endsWith(".avsc")).toList()) {
        // The records of 7e029bc belong to another protocol and are converted by `migrate`.
        if (!file.toString().contains("7e029bc")) {
          schemas.add(SchemaStore.parse(Files.readString(file)));
        }
      }
    }
    return schemas;
  }

  @Test
  void anIncompatibleChangeIsDetected() {
    String first = STORE.current("ModelSegment").toString();
    Schema base = SchemaStore.parse(first);
    Schema fieldWithoutDefault =
        SchemaStore.parse(
            first.replace("\"fields\":[", "\"fields\":[{\"name\":\"scale\",\"type\":\"double\"},"));
    Schema otherType =
        SchemaStore.parse(
            first.replace(
                "\"name\":\"version\",\"type\":\"long\"",
                "\"name\":\"version\",\"type\":\"string\""));
    Schema renamedField = SchemaStore.parse(first.replace("\"version\"", "\"edition\""));

    assertThat(Stream.of(fieldWithoutDefault, otherType, renamedField))
        .allSatisfy(changed -> assertThat(changed).isNotEqualTo(base));
    assertThat(reads(fieldWithoutDefault, base)).as("backward").isFalse();
    assertThat(reads(base, fieldWithoutDefault)).as("forward").isTrue();
    assertThat(reads(otherType, base)).isFalse();
    assertThat(reads(renamedField, base)).isFalse();
    assertThat(reads(base, renamedField)).isFalse();
  }

  @Test
  void anEnumMayGrow() {
    String json = STORE.current("ClientCheckIn").toString();
    Schema grown = SchemaStore.parse(json.replace("\"LEAVING\"]", "\"LEAVING\",\"DRAINING\"]"));

    assertThat(grown.toString()).contains("DRAINING");
    assertThat(reads(STORE.current("ClientCheckIn"), grown)).isTrue();
  }

  @Test
  void typesOfOneNameAreTheSameInEveryFile() {
    assertThat(named("Reference", STORE.current("ClientUpdate")))
        .isEqualTo(named("Reference", STORE.current("Announcement")));
    assertThat(named("SegmentUpdate", STORE.current("ClientUpdate")))
        .isEqualTo(named("SegmentUpdate", STORE.current("ModelDelta")));
    assertThat(named("Outcome", STORE.current("ClientReceipt")))
        .isEqualTo(named("Outcome", STORE.current("Announcement")));
  }

  @Test
  void everyFieldIsDocumented() {
    for (String record : RECORDS) {
      types(STORE.current(record), new ArrayList<>()).stream()
          .filter(type -> type.getType() == Schema.Type.RECORD)
          .forEach(type -> {
            assertThat(type.getDoc()).as(type.getName()).isNotBlank();
            assertThat(type.getFields())
                .allSatisfy(f -> assertThat(f.doc()).as(type + "." + f).isNotBlank());
          });
    }
  }

  /** The bounded decoder counts on it: a block of items is never longer in items than in bytes. */
  @Test
  void noArrayHasItemsWithoutBytes() {
    for (Schema schema : STORE.all()) {
      types(schema, new ArrayList<>()).stream()
          .filter(type -> type.getType() == Schema.Type.ARRAY)
          .map(Schema::getElementType)
          .forEach(item ->
              assertThat(
                      item.getType() != Schema.Type.NULL
                          && (item.getType() != Schema.Type.RECORD || !item.getFields().isEmpty()))
                  .as("items of " + item)
                  .isTrue());
    }
  }

  private static boolean reads(Schema reader, Schema writer) {
    return SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType()
        == COMPATIBLE;
  }

  private static Schema named(String name, Schema within) {
    return types(within, new ArrayList<>()).stream()
        .filter(type -> type.getName().equals(name))
        .findFirst()
        .orElseThrow();
  }

  private static List<Schema> types(Schema schema, List<Schema> found) {
    if (found.contains(schema)) {
      return found;
    }
    found.add(schema);
    switch (schema.getType()) {
      case RECORD -> schema.getFields().forEach(field -> types(field.schema(), found));
      case UNION -> schema.getTypes().forEach(branch -> types(branch, found));
      case ARRAY -> types(schema.getElementType(), found);
      case MAP -> types(schema.getValueType(), found);
      default -> {}
    }
    return found;
  }
}
