// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.legacy;

import anabranch.protocol.avro.LegacyFingerprints;
import anabranch.protocol.avro.Records;
import anabranch.protocol.avro.UnreadableRecordException;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Collection;
import java.util.Objects;
import org.apache.avro.Schema;
import org.apache.avro.SchemaNormalization;
import org.apache.avro.generic.GenericData;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.message.BinaryMessageEncoder;

/** One Avro schema of release 7e029bc. */
final class LegacySchema {
  private static final int HEADER_BYTES = 10;

  private final Schema schema;
  private final long fingerprint;

  LegacySchema(String record) {
    schema = load("legacy/" + record);
    fingerprint = SchemaNormalization.parsingFingerprint64(schema);
  }

  /** Decodes a record in single-object encoding. */
  GenericRecord read(byte[] bytes) {
    if (!LegacyFingerprints.match(bytes)
        || ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN).getLong(2) != fingerprint) {
      throw new UnreadableRecordException(
          "the record is not a %s of the preview release (7e029bc)".formatted(schema.getName()));
    }
    BinaryDecoder body =
        DecoderFactory.get().binaryDecoder(bytes, HEADER_BYTES, bytes.length - HEADER_BYTES, null);
    try {
      GenericRecord record = new GenericDatumReader<GenericRecord>(schema).read(null, body);
      if (!body.isEnd()) {
        throw new IOException("bytes follow the end of the record");
      }
      return record;
    } catch (IOException | RuntimeException e) {
      throw new UnreadableRecordException(
          "a %s of the preview release (7e029bc) is damaged: %s".formatted(schema.getName(), e));
    }
  }

  /** Encodes a record again with {@code current}, the successor of this schema. */
  byte[] transcode(byte[] bytes, Schema current) {
    try {
      ByteArrayOutputStream out = new ByteArrayOutputStream(bytes.length);
      new BinaryMessageEncoder<>(GenericData.get(), current)
          .encode(copy(read(bytes), current), out);
      return out.toByteArray();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * Copies by name. Avro's schema resolution cannot be used, because fields of the plan have moved
   * into a nested record.
   */
  private static Object copy(Object value, Schema target) {
    if (value == null) {
      return null;
    }
    return switch (target.getType()) {
      case RECORD -> copyRecord((GenericRecord) value, target);
      case ARRAY ->
          ((Collection<?>) value)
              .stream().map(item -> copy(item, target.getElementType())).toList();
      case UNION ->
          copy(value, target.getTypes().get(GenericData.get().resolveUnion(target, value)));
      case ENUM -> new GenericData.EnumSymbol(target, value.toString());
      default -> value;
    };
  }

  private static GenericRecord copyRecord(GenericRecord source, Schema target) {
    GenericRecord copy = new GenericData.Record(target);
    for (Schema.Field field : target.getFields()) {
      if (source.hasField(field.name())) {
        copy.put(field.pos(), copy(source.get(field.name()), field.schema()));
      } else if (field.hasDefaultValue()) {
        copy.put(field.pos(), GenericData.get().getDefaultValue(field));
      } else {
        copy.put(field.pos(), copyRecord(source, field.schema()));
      }
    }
    return copy;
  }

  /** Loads a schema by its path below {@code src/main/avro}, without the extension. */
  static Schema load(String name) {
    try (InputStream in = Records.class.getResourceAsStream(name + ".avsc")) {
      return new Schema.Parser().parse(Objects.requireNonNull(in, name + ".avsc is missing"));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
