// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import org.apache.avro.Schema;
import org.apache.avro.SchemaNormalization;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.Encoder;
import org.apache.avro.io.EncoderFactory;

/** Writes one version of a record: plain if it is a baseline schema, otherwise self-describing. */
final class SchemaVersion {

  private final Schema schema;
  private final long fingerprint;
  private final byte[] canonicalForm;
  private final boolean baseline;
  private final GenericDatumWriter<Object> writer;

  SchemaVersion(Schema schema) {
    this.schema = schema;
    this.fingerprint = SchemaStore.fingerprint(schema);
    this.canonicalForm = SchemaNormalization.toParsingForm(schema).getBytes(StandardCharsets.UTF_8);
    this.baseline = SchemaStore.isBaseline(fingerprint);
    this.writer = new GenericDatumWriter<>(schema);
  }

  Schema schema() {
    return schema;
  }

  long fingerprint() {
    return fingerprint;
  }

  boolean isBaseline() {
    return baseline;
  }

  /** The size of the encoded record, including its header and schema. */
  long size(Object datum) {
    return write(datum, null);
  }

  /** Encodes generic data of this schema, whose {@link #size} is known. */
  byte[] encode(Object datum, int size) {
    byte[] bytes = new byte[size];
    ByteBuffer.wrap(bytes)
        .order(ByteOrder.LITTLE_ENDIAN)
        .put(RecordFormat.MARKER)
        .putLong(baseline ? fingerprint : SelfDescribingRecord.FINGERPRINT);
    write(datum, bytes);
    return bytes;
  }

  /** Writes everything after the header, or only counts it if the target is null. */
  private long write(Object datum, byte[] target) {
    ArrayOutput output = new ArrayOutput(target, RecordFormat.HEADER_BYTES);
    Encoder encoder = EncoderFactory.get().directBinaryEncoder(output, null);
    try {
      if (!baseline) {
        ArrayOutput body = new ArrayOutput(null, 0);
        writer.write(datum, EncoderFactory.get().directBinaryEncoder(body, null));
        encoder.writeBytes(canonicalForm);
        encoder.writeLong(body.position());
      }
      writer.write(datum, encoder);
    } catch (IOException e) {
      throw new UncheckedIOException("writing to an array cannot fail", e);
    }
    return output.position();
  }
}
