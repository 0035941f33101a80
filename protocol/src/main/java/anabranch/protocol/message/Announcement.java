// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import anabranch.protocol.model.Digest;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * The one record that idle clients read, on {@code <f>.plans}: which versions are usable, what
 * became of the last round, and what to do next.
 *
 * @param federation name
 * @param incarnation counts starts without state and rewinds, from 0 for {@code model init}
 * @param sequence number of this announcement, rising by 1 over the federation's whole life
 * @param modelVersion number of completed rounds behind this model
 * @param manifest SHA-256 of the manifest record's value
 * @param blocks one for each block of the manifest, in order
 * @param state what the federation does
 * @param stateReason for people, empty while rounds go on
 * @param plan the open plan, or null when there is none
 * @param receipts of the round closed with this announcement, or null
 * @param opening the updates, by client id, whose sum openers are asked to unmask; the plan takes
 *     no others then. Else empty
 * @param sumLengths while an exact sum is being unmasked, the number of words for each prime
 * @param maskKeys null unless sites mask among themselves. Then it has the key of each site that
 *     the open plan asks for values, by client id
 * @param metricSenders while a sum is being unmasked, the masked metrics to unmask with it
 * @param status {@code stateReason} for programs
 */
public record Announcement(
    String federation,
    int incarnation,
    long sequence,
    long modelVersion,
    Digest manifest,
    List<BlockVersion> blocks,
    State state,
    String stateReason,
    Plan plan,
    RoundReceipts receipts,
    List<Ticket> opening,
    List<Integer> sumLengths,
    List<Ticket> maskKeys,
    List<MetricSenders> metricSenders,
    @InKafkaHeader RunStatus status) {

  /** Announcements lie under {@code announcement/<sequence mod RING>}. */
  public static final int RING = 8;

  /** All keys of announcements. */
  public static final Set<String> RING_KEYS =
      IntStream.range(0, RING)
          .mapToObj(Announcement::ringKey)
          .collect(Collectors.toUnmodifiableSet());

  /** What the federation does. */
  public enum State {
    /** A round is open, or the next one will be. */
    RUNNING,
    /** Too many rounds failed in a row; a client's new session lets it go on. */
    PAUSED,
    /** The configured number of rounds is done. */
    FINISHED
  }

  /** One that asks nothing of openers. */
  public Announcement(
      String federation,
      int incarnation,
      long sequence,
      long modelVersion,
      Digest manifest,
      List<BlockVersion> blocks,
      State state,
      String stateReason,
      Plan plan,
      RoundReceipts receipts) {
    this(
        federation,
        incarnation,
        sequence,
        modelVersion,
        manifest,
        blocks,
        state,
        stateReason,
        plan,
        receipts,
        List.of(),
        List.of(),
        null,
        List.of(),
        null);
  }

  public Announcement {
    status = status == null ? OlderTexts.status(stateReason) : status;
    maskKeys = maskKeys == null ? null : List.copyOf(maskKeys);
    metricSenders = List.copyOf(metricSenders);
    sumLengths = List.copyOf(sumLengths);
    opening = List.copyOf(opening);
    blocks = List.copyOf(blocks);
  }

  /** The record key on the plans topic. */
  public String ringKey() {
    return ringKey(sequence);
  }

  private static String ringKey(long sequence) {
    return "announcement/" + sequence % RING;
  }

  /** The reason without the empty answer to a command, which jobs of earlier releases announce. */
  public String displayedReason() {
    return stateReason.replaceFirst("^[a-z-]+: $|; $", "");
  }

  /** The same announcement with the status of its Kafka header. */
  @Internal
  public Announcement withStatus(RunStatus newStatus) {
    return new Announcement(
        federation,
        incarnation,
        sequence,
        modelVersion,
        manifest,
        blocks,
        state,
        stateReason,
        plan,
        receipts,
        opening,
        sumLengths,
        maskKeys,
        metricSenders,
        newStatus);
  }

  /** The same announcement with other block versions. */
  public Announcement withBlocks(List<BlockVersion> newBlocks) {
    return new Announcement(
        federation,
        incarnation,
        sequence,
        modelVersion,
        manifest,
        newBlocks,
        state,
        stateReason,
        plan,
        receipts,
        opening,
        sumLengths,
        maskKeys,
        metricSenders,
        status);
  }

  /** The same announcement with an entry added to its plan's {@link TrainingSettings#extra}. */
  @Internal
  public Announcement withPlanExtra(String key, String value) {
    return new Announcement(
        federation,
        incarnation,
        sequence,
        modelVersion,
        manifest,
        blocks,
        state,
        stateReason,
        plan.with(plan.assignment(), plan.training().withExtra(key, value)),
        receipts,
        opening,
        sumLengths,
        maskKeys,
        metricSenders,
        status);
  }

  /** The same announcement with other receipts, or none. */
  public Announcement withReceipts(RoundReceipts newReceipts) {
    return new Announcement(
        federation,
        incarnation,
        sequence,
        modelVersion,
        manifest,
        blocks,
        state,
        stateReason,
        plan,
        newReceipts,
        opening,
        sumLengths,
        maskKeys,
        metricSenders,
        status);
  }
}
