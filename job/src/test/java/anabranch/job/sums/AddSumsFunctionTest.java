// SPDX-License-Identifier: Apache-2.0
package anabranch.job.sums;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.protocol.Bytes;
import anabranch.protocol.signature.ClientKey;
import anabranch.protocol.sums.SumRecord;
import anabranch.protocol.sums.SumRecord.Type;
import anabranch.protocol.sums.SumTopics;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.flink.api.common.functions.util.ListCollector;
import org.apache.flink.api.java.tuple.Tuple3;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class AddSumsFunctionTest {
  private static final SumTopics TOPICS = new SumTopics("f-runs.sums-1");
  private static final String ONE = "1".repeat(16);
  private static final String OTHER = "2".repeat(16);

  private final Map<String, ClientKey> keys =
      Map.of("east", ClientKey.generate(), "west", ClientKey.generate());
  private final List<SumRecord> published = new ArrayList<>();
  private AddSumsFunction function;

  @BeforeEach
  void start() throws IOException {
    Map<String, String> known = new HashMap<>();
    keys.forEach((site, key) -> known.put(site, key.publicKey().toHex()));
    function = new AddSumsFunction(TOPICS, known, null);
    function.open(null);
    for (String turn : List.of(ONE, OTHER)) {
      join(turn, "east", 0, 0, 'a');
      join(turn, "west", 0, 0, 'b');
    }
    published.clear();
  }

  private void send(String site, ClientKey key, byte[] value) throws IOException {
    byte[] name = site.getBytes(StandardCharsets.UTF_8);
    List<byte[]> out = new ArrayList<>();
    function.flatMap(
        Tuple3.of(name, value, key.sign(TOPICS.answers(), name, 0, value)),
        new ListCollector<>(out));
    out.forEach(each -> published.add(SumRecord.decode(each).orElseThrow()));
  }

  private void join(String turn, String site, int sums, int stored, char key) throws IOException {
    String signed = ("" + key).repeat(64) + ":" + "0".repeat(208);
    var head =
        new SumRecord.Head(
            1, Type.JOIN, turn, sums, stored, 0, Map.of(site, signed), false, false, null);
    send(site, keys.get(site), new SumRecord(head, Bytes.EMPTY).encode());
  }

  /** The words are one run, which must end with 0. */
  private static byte[] answer(String turn, int epoch, int number, int... words)
      throws IOException {
    ByteBuffer body = ByteBuffer.allocate(40 + 4 * words.length).order(ByteOrder.LITTLE_ENDIAN);
    body.position(32).putInt(1).putInt(words.length).asIntBuffer().put(words);
    var head = new SumRecord.Head(1, Type.ANSWER, turn, number, 0, epoch, null, false, false, null);
    return new SumRecord(head, Bytes.of(body.array())).encode();
  }

  private void send(String site, byte[] value) throws IOException {
    send(site, keys.get(site), value);
  }

  private List<String> told() {
    return published.stream()
        .map(each ->
            "%s %s %d"
                .formatted(
                    each.head().turn().charAt(0),
                    each.head().type(),
                    each.head().type() == Type.SUM
                        ? each.body().toArray()[40]
                        : each.head().number()))
        .toList();
  }

  @Test
  void runsAreAddedApartAndEachAnswerCountsOnce() throws IOException {
    send("east", answer(ONE, 1, 0, 3, 0));
    send("west", answer(OTHER, 1, 0, 50, 0));
    send("east", answer(ONE, 1, 0, 3, 0));
    send("west", answer(ONE, 1, 0, 4, 0));
    send("west", answer(ONE, 1, 0, 4, 0));
    send("east", answer(ONE, 1, 1, 1, 0));
    send("east", answer(OTHER, 1, 0, 60, 0));

    assertThat(told()).containsExactly("1 SUM 7", "2 SUM 110");
  }

  @Test
  void restartedSiteDiscardsTheOpenSumAndTakesTheTurnBackToItsSums() throws IOException {
    send("east", answer(ONE, 1, 0, 3, 0));
    send("west", answer(ONE, 1, 0, 4, 0));
    send("east", answer(ONE, 1, 1, 9, 0));
    join(ONE, "west", 0, 0, 'b');
    join(ONE, "west", 0, 0, 'c');
    send("east", answer(ONE, 1, 0, 100, 0));
    send("west", answer(ONE, 2, 0, 4, 0));
    send("east", answer(ONE, 2, 0, 3, 0));
    join(ONE, "east", 1, 0, 'd');

    assertThat(told()).containsExactly("1 SUM 7", "1 START 0", "1 SUM 7", "1 START 1");
  }

  @Test
  void turnBeginsWithTheFirstSumThatAnyPartyLacks() throws IOException {
    join("3".repeat(16), "east", 9, 5, 'a');
    join("3".repeat(16), "west", 8, 5, 'b');
    join("4".repeat(16), "east", 2, 5, 'a');
    join("4".repeat(16), "west", 8, 5, 'b');

    assertThat(told()).containsExactly("3 START 5", "4 START 2");
  }

  @Test
  void recordsOfOthersAndGarbageCountForNothing() throws IOException {
    send("east", answer(ONE, 1, 0, 3, 0));
    send("west", keys.get("east"), answer(ONE, 1, 0, 4, 0));
    send("north", ClientKey.generate(), answer(ONE, 1, 0, 4, 0));
    for (String text : List.of("", "null\n", "{\"format\": 1}\n", "[\n")) {
      send("west", text.getBytes(StandardCharsets.UTF_8));
    }
    send("west", answer(ONE, 1, 0, 5, 0));

    assertThat(told()).containsExactly("1 SUM 8");
  }

  @Test
  void wrongMaskOrLengthIsAFaultOfItsOwnRunOnly() throws IOException {
    send("east", answer(ONE, 1, 0, 3, 1));
    send("west", answer(ONE, 1, 0, 4, 0));
    send("east", answer(OTHER, 1, 0, 3, 0));
    send("west", answer(OTHER, 1, 0, 4, 4, 0));

    assertThat(told()).containsExactly("1 FAULT 0", "2 FAULT 0");
    assertThat(published.get(0).head().problem()).contains("mask is wrong");
    assertThat(published.get(1).head().problem()).contains("diverged");
  }
}
