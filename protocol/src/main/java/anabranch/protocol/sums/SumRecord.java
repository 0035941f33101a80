// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.sums;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.json.JsonMapper;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;

/** A record on one of the {@link SumTopics}: a line of JSON, followed by bytes. */
@Internal
public record SumRecord(Head head, Bytes body) {

  private static final int FORMAT = 1;
  private static final ObjectMapper JSON =
      JsonMapper.builder().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES).build();

  /** Sites write the first two, and the job writes the others. */
  public enum Type {
    JOIN,
    ANSWER,
    START,
    SUM,
    FAULT
  }

  /**
   * @param turn the random id of one turn of one run
   * @param number of the sum, from 0. In a {@code JOIN}, how many sums the site has
   * @param stored how many sums the server had when the turn began
   * @param epoch counts the {@code START} records of the turn
   * @param maskKeys signed keys by site: the sender's in a {@code JOIN}, and all in a {@code START}
   * @param isLast whether this sum ends the run
   * @param hasError whether the run ends without a result
   * @param problem why the job cannot go on with the turn
   */
  @JsonInclude(JsonInclude.Include.NON_NULL)
  public record Head(
      int format,
      Type type,
      String turn,
      int number,
      int stored,
      int epoch,
      Map<String, String> maskKeys,
      boolean isLast,
      boolean hasError,
      String problem) {}

  public static SumRecord start(String turn, int number, int epoch, Map<String, String> maskKeys) {
    return new SumRecord(
        new Head(
            FORMAT, Type.START, turn, number, 0, epoch, Map.copyOf(maskKeys), false, false, null),
        Bytes.EMPTY);
  }

  public static SumRecord sum(
      String turn, int number, int epoch, boolean isLast, boolean hasError, Bytes sum) {
    return new SumRecord(
        new Head(FORMAT, Type.SUM, turn, number, 0, epoch, null, isLast, hasError, null), sum);
  }

  public static SumRecord fault(String turn, String problem) {
    return new SumRecord(
        new Head(FORMAT, Type.FAULT, turn, 0, 0, 0, null, false, false, problem), Bytes.EMPTY);
  }

  /** Empty if the bytes are malformed, or have another format. */
  public static Optional<SumRecord> decode(byte[] value) {
    int end = 0;
    while (end < value.length && value[end] != '\n') {
      end++;
    }
    Head head;
    try {
      head = JSON.readValue(value, 0, end, Head.class);
    } catch (IOException e) {
      return Optional.empty();
    }
    if (end == value.length
        || head == null
        || head.format() != FORMAT
        || head.type() == null
        || head.turn() == null) {
      return Optional.empty();
    }
    return Optional.of(new SumRecord(head, new Bytes(value, end + 1, value.length - end - 1)));
  }

  public byte[] encode() throws IOException {
    ByteArrayOutputStream value = new ByteArrayOutputStream();
    value.write(JSON.writeValueAsBytes(head));
    value.write('\n');
    value.write(body.array(), body.offset(), body.length());
    return value.toByteArray();
  }
}
