// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Assignment;
import anabranch.protocol.message.Envelope;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.OpenerKey;
import java.math.BigInteger;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.IntBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Four sites mask their integers, and two of three unmasking servers open the exact sum. */
class ExactSumAnswerTest {

  private static final ModelManifest MANIFEST =
      Segmenter.manifest(
          "sums",
          Map.of(),
          4,
          List.of(
              new Segmenter.BlockShape(
                  "sums",
                  List.of(
                      new Segmenter.TensorShape(ExactSum.TENSOR, List.of(32), Role.PARAMETER)))));
  private static final List<Integer> LENGTHS = List.of(6, 4, 4);
  private static final List<Integer> ANSWERED = List.of(1, 3);

  private final ExchangeKey job = ExchangeKey.generate();
  private final List<OpenerKey> keys = OpenerKey.generate(3, 2);
  private final Plan plan =
      new Plan(
          7,
          0,
          1,
          List.of("a", "b", "c", "d"),
          new Assignment(List.of(0), List.of(), 1, 0, 0, 0),
          3,
          1000,
          new TrainingSettings(1, 8, 0.1, 0, 0, Map.of(ExactSum.WHOLE_COHORT, "true")),
          EncodingSettings.DENSE_F32,
          List.of(),
          1,
          null,
          0,
          new Protection(
              Protection.Kind.MASKED, job.publicKey().toHex(), keys.get(0).openers(), 31, 0, 0));
  private final Map<String, ExchangeKey> maskKeys = new TreeMap<>();
  private final BigInteger[] totals = new BigInteger[LENGTHS.get(0)];
  private final List<Long> primes = new ArrayList<>();

  private Announcement asking(List<String> sites, List<Integer> lengths) {
    List<Ticket> tickets =
        sites.stream()
            .map(id ->
                new Ticket(
                    id,
                    maskKeys.computeIfAbsent(id, any -> ExchangeKey.generate()).publicKey(),
                    Bytes.EMPTY))
            .toList();
    return new Announcement(
        "f",
        1,
        1,
        0,
        Digest.of(new byte[Digest.LENGTH]),
        List.of(),
        Announcement.State.RUNNING,
        "",
        plan,
        null,
        tickets,
        lengths,
        null,
        List.of(),
        null);
  }

  private List<Bytes> updates() {
    byte[] context = Masks.context(asking(plan.cohort(), LENGTHS));
    Random random = new Random(1);
    Arrays.fill(totals, BigInteger.ZERO);
    List<Bytes> updates = new ArrayList<>();
    for (ExchangeKey own : maskKeys.values()) {
      BigInteger[] values = new BigInteger[totals.length];
      Arrays.setAll(values, i -> new BigInteger(80, random).subtract(BigInteger.TWO.pow(79)));
      Arrays.setAll(totals, i -> totals[i].add(values[i]));
      primes.clear();
      updates.add(
          ExactSum.share(
              LENGTHS,
              (masks, length) -> {
                primes.add(masks.prime());
                long[] words = new long[length];
                for (int i = 0; i < length - 1; i++) {
                  words[i] = values[i].mod(BigInteger.valueOf(masks.prime())).longValue();
                }
                masks.mask(
                    words, Masks.seeds(own, keys.get(0).openers(), context), plan.planId(), 0);
                return words;
              }));
    }
    return updates;
  }

  private Bytes answer(int number, Announcement asking) throws Exception {
    byte[] record = new Opener(keys.get(number - 1), 3, null, null).answer(asking, MANIFEST).get(0);
    byte[] part =
        job.open(Envelope.purpose("f"), Records.decodeEnvelope(record).sealed()).orElseThrow();
    return Records.decodeClientUpdate(part).segments().get(0).values();
  }

  private Optional<Bytes> opened(List<Bytes> updates, List<Integer> lengths) throws Exception {
    long[] sum = null;
    for (Bytes update : updates) {
      sum = ExactSum.addUpdate(sum, update, 1);
    }
    for (int number : ANSWERED) {
      sum =
          ExactSum.addAnswer(
              sum,
              answer(number, asking(plan.cohort(), lengths)),
              MaskedBuffers.answerCode(number, ANSWERED));
    }
    float[] model = new float[32];
    Arrays.fill(model, 200);
    return ExactSum.open(sum, model);
  }

  @Test
  void publishedWordsAreTheResiduesOfTheTotals() throws Exception {
    byte[] record = opened(updates(), LENGTHS).orElseThrow().toArray();

    assertThat(Arrays.copyOf(record, 32)).containsOnly(200);
    IntBuffer words =
        ByteBuffer.wrap(record, 32, record.length - 32)
            .order(ByteOrder.LITTLE_ENDIAN)
            .asIntBuffer();
    assertThat(IntStream.generate(words::get).limit(4)).containsExactly(3, 6, 4, 4);
    for (int run = 0; run < LENGTHS.size(); run++) {
      for (int i = 0; i < LENGTHS.get(run) - 1; i++) {
        assertThat(words.get())
            .isEqualTo(totals[i].mod(BigInteger.valueOf(primes.get(run))).intValue());
      }
      assertThat(words.get()).isZero();
    }
    assertThat(words.hasRemaining()).isFalse();
  }

  @Test
  void sumWithAMissingUpdateOrOtherLengthsIsNotPublished() throws Exception {
    List<Bytes> updates = updates();

    assertThat(opened(updates.subList(0, 3), LENGTHS)).isEmpty();
    assertThat(opened(updates, List.of(6, 4))).isEmpty();
    assertThat(opened(updates, List.of(6, 5, 3))).isEmpty();
  }

  @Test
  void serverRefusesAPartOfTheCohortAndLengthsBeyondARecord() {
    assertThatThrownBy(() -> answer(1, asking(List.of("a", "b", "c"), LENGTHS)))
        .hasMessageContaining("the sum lacks a site");
    for (List<Integer> lengths :
        List.of(List.<Integer>of(), List.of(0), List.of(1 << 30, 1 << 30, 1 << 30, 1 << 30, 5))) {
      assertThatThrownBy(() -> answer(1, asking(plan.cohort(), lengths)))
          .hasMessageContaining("no valid lengths");
    }
  }

  @Test
  void damagedPayloadIsRefusedOrAddedWithoutAnException() {
    byte[] valid = updates().get(0).toArray();
    Random random = new Random(2);
    int accepted = 0;
    for (int trial = 0; trial < 5_000; trial++) {
      byte[] damaged = Arrays.copyOf(valid, trial % 2 == 0 ? valid.length : random.nextInt(1, 100));
      damaged[random.nextInt(Math.min(damaged.length, 24))] = (byte) random.nextInt();
      Bytes payload = Bytes.of(damaged);
      if (ExactSum.lengths(payload).isPresent()) {
        accepted++;
        assertThat(ExactSum.lengths(payload)).contains(LENGTHS);
        assertThat(ExactSum.open(ExactSum.addUpdate(null, payload, 1), new float[32])).isEmpty();
      }
    }
    assertThat(accepted).isBetween(500, 1_500);
  }

  @Test
  void onlyAnAnnouncementWithLengthsLeavesTheBaselineSchema() {
    Announcement without = asking(plan.cohort(), List.of());
    Announcement with = asking(plan.cohort(), LENGTHS);

    assertThat(Records.encode(without)).isEqualTo(Records.encodeBaseline(with));
    assertThat(Records.decodeAnnouncement(Records.encode(with))).isEqualTo(with);
  }
}
