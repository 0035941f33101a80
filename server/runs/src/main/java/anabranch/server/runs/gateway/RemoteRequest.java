// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import anabranch.protocol.signature.RecordSignature;
import anabranch.server.runs.store.Documents;
import java.io.IOException;
import java.util.Arrays;
import java.util.Optional;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.header.Header;

/**
 * A researcher's request, which has the form of an HTTP request; see docs/protocol.md.
 *
 * @param id the record's key, which the parts of the response repeat
 * @param path with its query
 */
record RemoteRequest(byte[] id, String method, String path, byte[] body) {
  private static final int MAX_ID_BYTES = 64;

  private record Head(String method, String path) {}

  /**
   * Returns the request of a record that this key has signed. On a cluster, an earlier invitation
   * may have the same Kafka login.
   */
  static Optional<RemoteRequest> of(ConsumerRecord<byte[], byte[]> record, String key) {
    Header header = record.headers().lastHeader(RecordSignature.HEADER);
    byte[] value = record.value();
    if (header == null
        || header.value() == null
        || header.value().length != RecordSignature.BYTES
        || value == null
        || record.key() == null
        || record.key().length > MAX_ID_BYTES) {
      return Optional.empty();
    }
    RecordSignature signature = RecordSignature.read(header.value());
    if (!signature.key().toHex().equals(key)
        || !signature.fits(record.topic(), record.key(), value)) {
      return Optional.empty();
    }
    int end = 0;
    while (end < value.length && value[end] != '\n') {
      end++;
    }
    byte[] body = Arrays.copyOfRange(value, Math.min(end + 1, value.length), value.length);
    try {
      Head head = Documents.decode("the request", Arrays.copyOf(value, end), Head.class);
      return Optional.of(
          new RemoteRequest(
              record.key(), String.valueOf(head.method()), String.valueOf(head.path()), body));
    } catch (IOException e) {
      // No route matches it, so its sender gets an answer.
      return Optional.of(new RemoteRequest(record.key(), "", "", body));
    }
  }
}
