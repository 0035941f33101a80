// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import anabranch.server.dashboard.Dashboard;
import anabranch.server.runs.store.Documents;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.zip.DeflaterOutputStream;

/** Sends the response to a {@link RemoteRequest} in parts that fit into Kafka's records. */
final class RemoteResponse extends OutputStream implements Dashboard.Reply {
  static final String BYTES = "application/octet-stream";
  static final String TYPE = "Content-Type";

  private static final int PART_BYTES = 512 << 10;

  /** Writes one record's value. */
  interface Sender {
    void send(byte[] value) throws IOException;
  }

  /**
   * @param part counts from 0
   * @param deflated whether this part's bytes are compressed with zlib
   */
  private record Head(
      int part, boolean last, int status, Map<String, String> headers, boolean deflated) {}

  private final Sender sender;
  private final ByteArrayOutputStream unsent = new ByteArrayOutputStream();
  private Map<String, String> headers = Map.of();
  private int status;
  private int parts;

  RemoteResponse(Sender sender) {
    this.sender = sender;
  }

  /** Drops what has not been sent yet, so that an error can replace the rest of a response. */
  @Override
  public OutputStream begin(int newStatus, Map<String, String> newHeaders) {
    status = newStatus;
    headers = newHeaders;
    unsent.reset();
    return this;
  }

  void json(int newStatus, Object content) throws IOException {
    begin(newStatus, Map.of(TYPE, "application/json"))
        .write(Documents.encode(content).getBytes(StandardCharsets.UTF_8));
  }

  @Override
  public void write(int value) throws IOException {
    write(new byte[] {(byte) value}, 0, 1);
  }

  @Override
  public void write(byte[] bytes, int offset, int length) throws IOException {
    for (int done = 0; done < length; ) {
      if (unsent.size() == PART_BYTES) {
        send(false);
      }
      int step = Math.min(length - done, PART_BYTES - unsent.size());
      unsent.write(bytes, offset + done, step);
      done += step;
    }
  }

  /** Sends the last part. Closing does not, because a handler also closes a failed response. */
  void finish() throws IOException {
    send(true);
  }

  private void send(boolean last) throws IOException {
    boolean deflates = !BYTES.equals(headers.get(TYPE));
    ByteArrayOutputStream value = new ByteArrayOutputStream();
    String head = Documents.encode(new Head(parts++, last, status, headers, deflates));
    value.write((head + "\n").getBytes(StandardCharsets.UTF_8));
    try (OutputStream content = deflates ? new DeflaterOutputStream(value) : value) {
      unsent.writeTo(content);
    }
    unsent.reset();
    sender.send(value.toByteArray());
  }
}
