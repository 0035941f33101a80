// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import org.apache.avro.Schema;

/**
 * A record that carries its writer's schema, as defined in {@code SelfDescribingRecord.avsc}.
 *
 * <p>Because the schema is part of the value, it needs no topic and no ACL, signatures and digests
 * cover it, and it is retained exactly as long as the record.
 *
 * @param schema the writer's schema in parsing canonical form
 * @param body the record in Avro's binary encoding
 */
record SelfDescribingRecord(byte[] schema, ByteBuffer body) {

  static final long FINGERPRINT =
      SchemaStore.fingerprint(SchemaStore.parse(SchemaStore.resource("SelfDescribingRecord.avsc")));

  /**
   * @throws UnreadableRecordException if the two fields do not fill the record exactly
   */
  static SelfDescribingRecord read(byte[] bytes, int offset, int length) {
    BoundedDecoder in = new BoundedDecoder(bytes, offset, length, RecordFormat.HEADER_BYTES, 0);
    SelfDescribingRecord record =
        new SelfDescribingRecord(in.readString(null).getBytes(), in.readBytes(null));
    in.expectEnd();
    return record;
  }

  /** Whether this is some version of a record. The canonical form starts with the name. */
  boolean isVersionOf(Schema record) {
    byte[] start =
        ("{\"name\":\"" + record.getFullName() + "\",\"type\":\"record\",")
            .getBytes(StandardCharsets.UTF_8);
    return schema.length >= start.length
        && Arrays.equals(schema, 0, start.length, start, 0, start.length);
  }
}
