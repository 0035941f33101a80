// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Assignment;
import anabranch.protocol.message.Envelope;
import anabranch.protocol.message.MetricSenders;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.OpenerKey;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What an unmasking server answers for plans that name their segments. */
class ReopenedPlanTest {

  private static final ModelManifest MANIFEST =
      Segmenter.manifest("two", Map.of(), 4, List.of(block("base"), block("adapter")));

  private final ExchangeKey job = ExchangeKey.generate();
  private final OpenerKey key = OpenerKey.generate(3, 2).get(0);
  private final Opener opener = new Opener(key, 3, null, null);
  private final Plan first =
      new Plan(
          7,
          0,
          1,
          List.of("a", "b", "c"),
          new Assignment(List.of(0, 1), List.of(), 1, 0, 0, 0),
          3,
          1000,
          UploadTerms.withMode(
              new TrainingSettings(1, 8, 0.1, 0, 0, Map.of()), UploadTerms.Mode.COMMON),
          EncodingSettings.DENSE_F32,
          List.of(),
          10,
          null,
          0,
          new Protection(Protection.Kind.MASKED, job.publicKey().toHex(), key.openers(), 28, 0, 0));

  private static Segmenter.BlockShape block(String name) {
    return new Segmenter.BlockShape(
        name, List.of(new Segmenter.TensorShape(name, List.of(4), Role.PARAMETER)));
  }

  private List<byte[]> answer(Plan plan) {
    return answer(plan, tickets(), List.of());
  }

  private List<Ticket> tickets() {
    return first.cohort().stream()
        .map(id -> new Ticket(id, ExchangeKey.generate().publicKey(), Bytes.EMPTY))
        .toList();
  }

  private List<byte[]> answer(Plan plan, List<Ticket> tickets, List<MetricSenders> metrics) {
    return opener.answer(
        new Announcement(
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
            List.of(),
            null,
            metrics,
            null),
        MANIFEST);
  }

  @ParameterizedTest
  @ValueSource(longs = {0b00, 0b10, 0b11})
  void answerHasTheNamedSegmentsOnly(long bitmap) throws Exception {
    BitSet named = BitSet.valueOf(new long[] {bitmap});

    byte[] record = answer(UploadTerms.reopen(first, 8, named)).get(0);

    byte[] part =
        job.open(Envelope.purpose("f"), Records.decodeEnvelope(record).sealed()).orElseThrow();
    assertThat(Records.decodeClientUpdate(part).segments())
        .extracting(SegmentUpdate::segment)
        .isEqualTo(named.stream().boxed().toList());
  }

  @Test
  void aMetricIsUnmaskedOnceAndOnlyForThreeSenders() {
    List<Ticket> tickets = tickets();
    MetricSenders all = new MetricSenders("loss", List.of(0, 1, 2));
    for (List<Integer> few : List.of(List.of(0, 1), List.of(0, 1, 1), List.of(0, 1, 3))) {
      assertThatThrownBy(() -> answer(first, tickets, List.of(new MetricSenders("loss", few))))
          .hasMessageContaining("at least 3 contributors");
    }
    assertThatThrownBy(() -> answer(first, tickets, List.of(all, all)))
        .hasMessageContaining("once");

    assertThat(answer(first, tickets, List.of(all))).hasSize(2);

    assertThatThrownBy(
            () -> answer(first, tickets, List.of(new MetricSenders("auc", all.updates()))))
        .hasMessageContaining("another sum was already unmasked");
  }

  @Test
  void onlyOneSumOfARoundIsOpened() {
    answer(first);
    Plan third = UploadTerms.reopen(UploadTerms.reopen(first, 8, new BitSet()), 9, new BitSet());

    assertThatThrownBy(() -> answer(third))
        .hasMessageContaining("another sum was already unmasked");
  }
}
