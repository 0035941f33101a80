// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.lowrank.LowRankSum;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientMetrics;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.MaskedMetrics;
import anabranch.protocol.message.MetricSenders;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.protocol.privacy.MaskedParameters;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.MetricsWithServers;
import anabranch.protocol.privacy.OpenerKey;
import anabranch.protocol.privacy.Positions;
import anabranch.protocol.privacy.SparseSum;
import anabranch.protocol.privacy.Tickets;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * One of the parties who together take the masks off a round's sum. It sees public keys alone. Its
 * refusals, and not the job's promises, are what protects clients.
 */
public final class Opener {

  private final OpenerKey key;
  private final int fewest;
  private final Supplier<Map<String, String>> members;
  private final Journal journal;

  /** What it was asked, by plan id. */
  private final Map<Long, String> answered = new HashMap<>();

  /**
   * @param fewest contributors of a sum that it opens, at least 3
   * @param members public keys of the clients that it knows, in hexadecimal by id; null to believe
   *     the job, which can then invent clients
   * @param notes file with the sums that it has opened, null to keep them in memory. Who loses it
   *     needs new keys
   */
  public Opener(OpenerKey key, int fewest, Supplier<Map<String, String>> members, Path notes) {
    if (fewest < Masks.FEWEST_CONTRIBUTORS) {
      throw new IllegalArgumentException("a sum needs at least 3 contributors, not " + fewest);
    }
    this.key = key;
    this.fewest = fewest;
    this.members = members;
    this.journal = new Journal(notes);
    journal.read(Opener::parseNote).forEach(note -> answered.put(note.getKey(), note.getValue()));
  }

  static Map.Entry<Long, String> parseNote(String line) {
    String[] words = line.split(" ");
    return Map.entry(Long.valueOf(words[0]), words[1]);
  }

  /**
   * The records of its answer to an announcement that asks for one.
   *
   * @throws Refused if the answer could show more of this round than one sum of enough real clients
   */
  public synchronized List<byte[]> answer(Announcement asking, ModelManifest manifest) {
    Plan plan = asking.plan();
    Refused.unless(
        plan != null && key.openers().equals(plan.protectionOrPlain().openers()),
        "the plan's unmasking servers differ from %s",
        key.openers().fingerprint());
    BitSet uploaded;
    // Clients answer a reopened plan with the same values, so all plans of a round share one sum.
    long planId;
    try {
      MaskedBuffers.Terms.of(plan);
      LowRankSum.of(plan);
      uploaded = UploadTerms.segments(plan, manifest);
      planId = UploadTerms.firstPlanId(plan);
    } catch (IllegalArgumentException e) {
      throw Refused.because(e);
    }
    byte[] context = Masks.context(asking);
    requireContributors(asking, context);
    boolean isExactSum = ExactSum.isAsked(plan, manifest);
    Refused.unless(
        !isExactSum || ExactSum.areValid(asking.sumLengths()),
        "the announcement has no valid lengths for its exact sum");
    Refused.unless(
        MetricsWithServers.isSound(asking.metricSenders(), asking.opening().size(), fewest),
        "a metric's sum must be asked for once, and have at least %d contributors",
        fewest);
    String question =
        HexFormat.of().formatHex(context)
            + Tickets.digest(asking.opening()).toHex()
            + digestOf(asking.metricSenders());
    Refused.unless(
        answered.getOrDefault(planId, question).equals(question),
        "another sum was already unmasked for this plan, and two would reveal their difference");
    List<Map<Integer, byte[]>> seeds =
        asking.opening().stream().map(ticket -> key.seeds(ticket.maskKey(), context)).toList();
    if (!answered.containsKey(planId)) {
      journal.append(planId + " " + question);
      answered.put(planId, question);
    }
    List<SegmentUpdate> segments =
        uploaded.stream()
            .mapToObj(manifest.segments()::get)
            .map(segment -> share(asking, manifest, segment, seeds))
            .toList();
    Map<String, Double> support = new HashMap<>(Map.of(MaskedBuffers.SUPPORT_METRIC, 1.0));
    LowRankSum.of(plan)
        .ifPresent(
            sum -> support.put(LowRankSum.SUPPORT_METRIC, (double) SharedLowRank.EXACT_LAYOUT));
    if (isExactSum) {
      support.put(ExactSum.SUPPORT_METRIC, 1.0);
    }
    ClientUpdate head =
        new ClientUpdate(
            "opener-" + key.number(),
            Tickets.session(asking.opening()),
            plan.planId(),
            plan.round(),
            0,
            1,
            1,
            support,
            List.of());
    return parts(
            head,
            segments,
            MetricsWithServers.shares(key, asking.metricSenders(), seeds, plan.planId()))
        .map(part -> ProtectedUpdate.sealed(asking.federation(), plan.protection(), part))
        .map(key::sign)
        .map(Records::encode)
        .toList();
  }

  /** Empty without metrics, as in the journals of earlier releases. */
  private static String digestOf(List<MetricSenders> metrics) {
    byte[] text =
        metrics.stream()
            .map(metric -> metric.name().length() + ":" + metric.name() + metric.updates())
            .collect(Collectors.joining())
            .getBytes(StandardCharsets.UTF_8);
    return metrics.isEmpty() ? "" : Digest.ofContent(text, 0, text.length).toHex();
  }

  /** The records of an answer before they are sealed. The shares of metrics come last. */
  private static Stream<byte[]> parts(
      ClientUpdate head, List<SegmentUpdate> segments, MaskedMetrics metrics) {
    List<ClientUpdate> parts =
        segments.isEmpty() && !metrics.entries().isEmpty()
            ? List.of()
            : ProtectedUpdate.split(head, segments).toList();
    if (metrics.entries().isEmpty()) {
      return parts.stream().map(Records::encode);
    }
    int count = parts.size() + 1;
    ClientMetrics last =
        new ClientMetrics(
            head.clientId(),
            head.session(),
            head.planId(),
            head.round(),
            count - 1,
            count,
            head.samples(),
            head.metrics(),
            metrics);
    return Stream.concat(
        parts.stream()
            .map(part ->
                new ClientUpdate(
                    part.clientId(),
                    part.session(),
                    part.planId(),
                    part.round(),
                    part.part(),
                    count,
                    part.samples(),
                    part.metrics(),
                    part.segments()))
            .map(Records::encode),
        Stream.of(Records.encode(last)));
  }

  private void requireContributors(Announcement asking, byte[] context) {
    List<Ticket> tickets = asking.opening();
    Noise noise = asking.plan().training().noise();
    int least = Math.max(fewest, noise == null ? 0 : noise.honest());
    Refused.unless(
        tickets.size() >= least,
        "the sum has %d contributors, and at least %d are required",
        tickets.size(),
        least);
    Refused.unless(
        tickets.stream().map(Ticket::clientId).distinct().count() == tickets.size(),
        "the sum lists a client twice");
    Refused.unless(
        !asking.plan().training().extra().containsKey(ExactSum.WHOLE_COHORT)
            || tickets.stream().map(Ticket::clientId).toList().containsAll(asking.plan().cohort()),
        "the sum lacks a site, whose values would follow from its difference to other sums");
    Map<String, String> known = members == null ? null : members.get();
    for (Ticket ticket : tickets) {
      Refused.unless(
          known == null
              || Tickets.signer(ticket, context)
                  .filter(signer -> signer.equals(known.get(ticket.clientId())))
                  .isPresent(),
          "no member's key has signed for '%s' in this round",
          ticket.clientId());
    }
  }

  private SegmentUpdate share(
      Announcement asking,
      ModelManifest manifest,
      Segment segment,
      List<Map<Integer, byte[]>> seeds) {
    Plan plan = asking.plan();
    Positions positions = Positions.of(manifest, segment, plan.encoding(), plan.seed());
    BiFunction<Masks, Integer, long[]> share =
        (masks, count) -> key.share(masks, seeds, plan.planId(), segment.index(), count);
    boolean buffer = segment.role() == Role.BUFFER;
    Optional<LowRankSum> lowRank = LowRankSum.of(plan).filter(sum -> !buffer);
    int bits = lowRank.map(LowRankSum::bits).orElse(plan.protection().bits());
    int words =
        SparseSum.of(plan, manifest, segment.block())
            .filter(sparse -> !buffer)
            .map(sparse -> sparse.maxWords(segment.length()))
            .or(() -> lowRank.map(sum -> sum.words(manifest, segment)))
            .orElseGet(positions::count);
    Bytes values =
        ExactSum.isSummed(manifest, segment)
            ? ExactSum.share(asking.sumLengths(), share)
            : MaskedBuffers.of(plan, manifest, segment)
                .map(wide -> wide.share(share))
                .or(() -> MaskedParameters.of(plan, segment).map(wide -> wide.share(words, share)))
                .orElseGet(() -> Hidden.pack(share.apply(new Masks(bits), words), bits));
    return new SegmentUpdate(
        segment.index(),
        buffer ? Reference.WEIGHTS : Reference.DELTA,
        positions.count(),
        positions.code(),
        Bytes.EMPTY,
        new Hidden(),
        values,
        buffer ? new TransformCode.Plain() : plan.encoding().transformation().code(plan.seed()),
        1);
  }
}
