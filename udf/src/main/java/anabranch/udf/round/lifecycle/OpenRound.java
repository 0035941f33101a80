// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.lifecycle;

import anabranch.protocol.Internal;
import anabranch.protocol.codec.TransformCode;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Span;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.ExactSum;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.round.ledger.Notes;
import anabranch.udf.round.registry.ClientRegistry;
import anabranch.udf.round.trigger.RoundTrigger;
import anabranch.udf.round.update.PayloadLimit;
import anabranch.udf.round.update.Submission;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * A round whose plan is open, or was and may still be answered: who was drawn, and what has come.
 */
public final class OpenRound implements RoundView {

  private final Plan plan;
  private final long openedAt;
  private final long baseVersion;
  private final long baseUpdates;
  private final int eligible;
  private final long maxWeight;
  private final String note;
  private final TreeSet<String> cohort;
  private final TreeMap<String, Submission> submissions = new TreeMap<>();
  private final TreeSet<String> refused = new TreeSet<>();
  private final TreeSet<String> awaited = new TreeSet<>();
  private final Map<String, RecordHeader.Unusable> lastSkips = new TreeMap<>();

  /** Of the refused clients, those that may still send a valid update. */
  private final Set<String> retrying = new TreeSet<>();

  /** Of the refused clients, those that have no complete update and will not send one. */
  private final Set<String> declined = new TreeSet<>();

  /**
   * Who of the cohort is not waited for: it has no complete update, and has left, or is doubted and
   * has sent nothing yet.
   */
  private final Set<String> unexpected = new HashSet<>();

  private final BitSet segments = new BitSet();
  private final Set<BitSet> answers = new HashSet<>();
  private final BitSet uploaded;
  private final long maxUpdateBytes;
  private int completed;

  /** Of those that are complete, how many answer earlier plans. */
  private int joined;

  /** Evaluation rounds since it was closed. */
  private int evaluations;

  private long visibleAt;
  private long firstUpdateAt;

  /**
   * @param plan that was opened
   * @param cohort who may answer it
   * @param openedAt when, in milliseconds since 1970
   * @param baseVersion of the model that its clients start from
   * @param baseUpdates that had gone into that model
   * @param eligible clients that could have been drawn
   * @param maxWeight the largest weight that its grids were made for
   * @param note for the report
   * @param manifest of the model
   */
  public OpenRound(
      Plan plan,
      Collection<String> cohort,
      long openedAt,
      long baseVersion,
      long baseUpdates,
      int eligible,
      long maxWeight,
      String note,
      ModelManifest manifest) {
    this.plan = plan;
    this.cohort = new TreeSet<>(cohort);
    this.openedAt = openedAt;
    this.baseVersion = baseVersion;
    this.baseUpdates = baseUpdates;
    this.eligible = eligible;
    this.maxWeight = maxWeight;
    this.note = note;
    long bytes = 0;
    for (int block : plan.assignment().trainBlocks()) {
      for (Segment segment : manifest.segmentsOf(block)) {
        segments.set(segment.index());
        bytes += PayloadLimit.of(manifest, segment, plan.encoding());
      }
    }
    // Hidden values have one length, which was checked with their record.
    this.maxUpdateBytes =
        plan.protectionOrPlain().kind().hides()
                || SharedLowRank.of(plan.encoding()).isPresent()
                || ExactSum.isAsked(plan, manifest)
            ? Long.MAX_VALUE
            : bytes;
    uploaded = UploadTerms.segments(plan, manifest);
    answers.add(segments);
    for (Span span : plan.assignment().spans()) {
      BitSet ofSpan = new BitSet();
      span.trainBlocks()
          .forEach(
              block -> manifest.segmentsOf(block).forEach(segment -> ofSpan.set(segment.index())));
      answers.add(ofSpan);
    }
  }

  /** The same round with another plan, and without any answers. */
  public OpenRound reopened(Plan next, ModelManifest manifest) {
    String why = UploadTerms.reopenings(plan) > 0 ? "" : "reopened: clients train other tensors";
    return reopened(next, manifest, why);
  }

  /**
   * @param why for the report, which has it once
   */
  @Internal
  public OpenRound reopened(Plan next, ModelManifest manifest, String why) {
    return new OpenRound(
        next,
        cohort,
        openedAt,
        baseVersion,
        baseUpdates,
        eligible,
        maxWeight,
        note.contains(why) ? note : Notes.join(note, why),
        manifest);
  }

  @Override
  public TransformCode transform() {
    return plan.encoding().transformation().code(plan.seed());
  }

  @Override
  public Plan plan() {
    return plan;
  }

  public long openedAt() {
    return openedAt;
  }

  /** Version of the model that its clients start from. */
  public long baseVersion() {
    return baseVersion;
  }

  /** Updates that had gone into that model. */
  public long baseUpdates() {
    return baseUpdates;
  }

  public int eligible() {
    return eligible;
  }

  public long maxWeight() {
    return maxWeight;
  }

  public String note() {
    return note;
  }

  /** When clients could read the plan, 0 while they cannot. */
  public long visibleAt() {
    return visibleAt;
  }

  public void visible(long now) {
    if (visibleAt == 0) {
      visibleAt = now;
    }
  }

  public long firstUpdateAt() {
    return firstUpdateAt;
  }

  public void updateCame(long now) {
    if (firstUpdateAt == 0) {
      firstUpdateAt = now;
    }
  }

  public void evaluationPassed() {
    evaluations++;
  }

  /** Rounds from this to a later one, without evaluations: they make no answer older. */
  public long roundsTo(long round) {
    return round - plan.round() - evaluations;
  }

  /** An outage does not count against the deadline. */
  public void delay(long millis) {
    if (visibleAt != 0) {
      visibleAt += millis;
    }
  }

  /** Forgets the updates of a streamed sum. */
  @Internal
  public void awaitNextSum(ClientRegistry registry) {
    submissions.clear();
    completed = 0;
    reckonWithAll(registry);
  }

  /** Answers without which it fails: of an evaluation, which changes nothing, most will do. */
  public int quorum(int configured) {
    return plan.evaluates() ? Math.min(configured, cohort.size() / 2 + 1) : configured;
  }

  @Override
  public BitSet segments() {
    return segments;
  }

  @Override
  public BitSet uploaded() {
    return uploaded;
  }

  @Override
  public Set<BitSet> answers() {
    return answers;
  }

  /** Payload bytes that an update may have. */
  public long maxUpdateBytes() {
    return maxUpdateBytes;
  }

  @Override
  public Set<String> cohort() {
    return cohort;
  }

  public boolean inCohort(String clientId) {
    return cohort.contains(clientId);
  }

  @Override
  public TreeMap<String, Submission> submissions() {
    return submissions;
  }

  /** Clients of the cohort from which something was refused. */
  public Set<String> refused() {
    return refused;
  }

  /**
   * A record of a client's update was rejected, or the client has skipped the round.
   *
   * @param skipped if not, a valid copy of the record may still follow
   */
  public void refuse(String clientId, boolean skipped, ClientRegistry registry) {
    refused.add(clientId);
    if (skipped) {
      retrying.remove(clientId);
      declined.add(clientId);
    } else if (!declined.contains(clientId)) {
      retrying.add(clientId);
    }
    reckonWith(clientId, registry);
  }

  /** Each cohort member's latest skip, whatever its session; not stored. */
  public Map<String, RecordHeader.Unusable> lastSkips() {
    return lastSkips;
  }

  /** Refused clients that the round no longer waits for. */
  Set<String> declined() {
    return declined;
  }

  public boolean hasDeclined(String clientId) {
    return declined.contains(clientId);
  }

  /** Refused clients that the round still waits for. */
  Set<String> retrying() {
    return retrying;
  }

  /** Stops waiting for refused clients to send again. */
  public void stopWaitingForRetries(ClientRegistry registry) {
    List<String> clients = List.copyOf(retrying);
    retrying.clear();
    declined.addAll(clients);
    clients.forEach(client -> reckonWith(client, registry));
  }

  /** The updates that it has, and those that its cohort may still send. */
  public int stillPossible() {
    return cohort.size() - declined.size() + joined;
  }

  /**
   * Whether too few clients are left for the quorum.
   *
   * @param answering clients that still answer earlier plans
   */
  public boolean cannotReachQuorum(int quorum, int answering) {
    return !plan.evaluates() && stillPossible() + answering < quorum;
  }

  /** Once it is closed: clients whose answers may still count in a later round. */
  public Set<String> awaited() {
    return awaited;
  }

  @Override
  public List<Submission> complete() {
    return submissions.values().stream().filter(Submission::complete).toList();
  }

  @Override
  public SortedMap<String, Submission> completeByClient() {
    SortedMap<String, Submission> complete = new TreeMap<>(submissions);
    complete.values().removeIf(submission -> !submission.complete());
    return complete;
  }

  /** Of the weight of the complete updates, what those have that bring a block; 0 to 1. */
  public double shareOf(List<Segment> block) {
    int[] indices = block.stream().mapToInt(Segment::index).toArray();
    List<Submission> updates = complete();
    return (double)
            updates.stream()
                .filter(update ->
                    update.tensors() == null
                        ? update.overlaps(indices)
                        : update.tensors().assigned().contains(block.get(0).block()))
                .mapToLong(Submission::weight)
                .sum()
        / updates.stream().mapToLong(Submission::weight).sum();
  }

  @Override
  public int completed() {
    return completed;
  }

  /**
   * @param own whether it answers the plan of this round
   */
  public void updateCompleted(boolean own) {
    completed++;
    joined += own ? 0 : 1;
  }

  /**
   * A client has begun a new session. Where the plan does not name it, it cannot know that it was
   * drawn before, and nothing is awaited of it.
   */
  public void sessionBegan(String clientId) {
    if (refused.remove(clientId)) {
      retrying.remove(clientId);
      declined.remove(clientId);
      unexpected.remove(clientId);
    }
    Submission submission = submissions.get(clientId);
    if (plan.draw() != null && (submission == null || !submission.complete())) {
      cohort.remove(clientId);
      unexpected.remove(clientId);
    }
  }

  /** Finds out who of the cohort is waited for. */
  public void reckonWithAll(ClientRegistry registry) {

    cohort.forEach(client -> reckonWith(client, registry));
  }

  /** Something of a client was judged: it may be waited for now, or no longer. */
  public void heardOf(String clientId, ClientRegistry registry) {
    boolean doubted =
        unexpected.contains(clientId)
            || retrying.contains(clientId)
            || registry.silent().isDoubted(clientId);
    if (doubted && cohort.contains(clientId)) {
      reckonWith(clientId, registry);
    }
  }

  /** The same of one client of the cohort. */
  public void reckonWith(String clientId, ClientRegistry registry) {
    Submission submission = submissions.get(clientId);
    boolean answered = submission != null && submission.complete();
    boolean answers = submission != null || !registry.silent().isDoubted(clientId);
    if (answered) {
      retrying.remove(clientId);
      declined.remove(clientId);
    }
    if (answered || answers && !declined.contains(clientId) && registry.get(clientId) != null) {
      unexpected.remove(clientId);
    } else {
      unexpected.add(clientId);
    }
  }

  /**
   * Whether it closes before the deadline.
   *
   * @param wanted the cohort size with its doublings: as many are waited for, else those would
   *     decide the model that answer fastest
   * @param answering clients that still answer earlier plans
   */
  public boolean isDue(RoundTrigger trigger, int quorum, long wanted, int answering) {
    int expected = cohort.size() - unexpected.size();
    if (plan.evaluates()) {
      return completed >= expected;
    }
    if (trigger.isContinuous()) {
      expected += joined + answering;
    }
    expected = (int) Math.min(wanted, expected);
    boolean known = visibleAt != 0 || firstUpdateAt != 0;
    // Whoever has left may come back in time, so a round is not failed for departures alone.
    return known
        && completed >= quorum
        && trigger.isDue(new RoundTrigger.Progress(completed, expected, quorum));
  }

  public void write(DataOutput out) throws IOException {
    if (plan.draw() != null) {
      writeIds(cohort, out);
    }
    out.writeLong(openedAt);
    out.writeLong(baseVersion);
    out.writeLong(baseUpdates);
    out.writeInt(eligible);
    out.writeLong(maxWeight);
    out.writeUTF(note);
    out.writeLong(visibleAt);
    out.writeLong(firstUpdateAt);
    out.writeInt(evaluations);
    writeIds(refused, out);
    writeIds(awaited, out);
    out.writeInt(submissions.size());
    for (Map.Entry<String, Submission> entry : submissions.entrySet()) {
      out.writeUTF(entry.getKey());
      entry.getValue().write(out);
    }
  }

  public static OpenRound read(Plan plan, ModelManifest manifest, DataInput in) throws IOException {
    OpenRound read =
        new OpenRound(
            plan,
            plan.draw() == null ? plan.cohort() : readIds(in),
            in.readLong(),
            in.readLong(),
            in.readLong(),
            in.readInt(),
            in.readLong(),
            in.readUTF(),
            manifest);
    read.visibleAt = in.readLong();
    read.firstUpdateAt = in.readLong();
    read.evaluations = in.readInt();
    read.refused.addAll(readIds(in));
    read.awaited.addAll(readIds(in));
    int submissions = in.readInt();
    for (int i = 0; i < submissions; i++) {
      String client = in.readUTF();
      Submission submission = Submission.read(in);
      read.submissions.put(client, submission);
      read.completed += submission.complete() ? 1 : 0;
      read.joined += submission.planId() == plan.planId() ? 0 : 1;
    }
    return read;
  }

  static void writeIds(Collection<String> clients, DataOutput out) throws IOException {
    out.writeInt(clients.size());
    for (String client : clients) {
      out.writeUTF(client);
    }
  }

  static List<String> readIds(DataInput in) throws IOException {
    int count = in.readInt();
    List<String> clients = new ArrayList<>();
    for (int i = 0; i < count; i++) {
      clients.add(in.readUTF());
    }
    return clients;
  }
}
