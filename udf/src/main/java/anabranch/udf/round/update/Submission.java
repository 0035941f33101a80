// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

import anabranch.protocol.Internal;
import anabranch.protocol.message.MaskedMetrics;
import anabranch.protocol.message.MissingRecord;
import anabranch.protocol.message.TensorList;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.Fields;
import anabranch.udf.message.Layout;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.ToDoubleFunction;
import java.util.stream.IntStream;

/** What has come of one client's update for the open plan. */
public final class Submission {

  /** A part that was taken in: which record, and which segments it brought. */
  public record Part(
      RecordId id, int[] segments, float[] sketch, double squaredNorm, double squaredBufferNorm) {}

  private final TreeMap<Integer, Part> received = new TreeMap<>();
  private final BitSet segments = new BitSet();
  private final BitSet zeros = new BitSet();
  private final int parts;
  private final long samples;
  private long weight;
  private double scale = 1;
  private double bufferScale = 1;
  private final long planId;
  private int place;
  private long staleness;
  private double discount = 1;
  private boolean foldedByPart;
  private boolean ordered;
  private Ticket ticket;
  private TensorList tensors;
  private long clientSeed;
  private Map<String, Double> metrics = Map.of();
  private MaskedMetrics maskedMetrics = MaskedMetrics.NONE;
  private long payloadBytes;
  private long denseBytes;

  /**
   * @param planId of the plan that it answers
   * @param parts records that make it up
   * @param foldedByPart whether its parts are folded as they come, and taken back if it stays
   *     incomplete; else they wait until it is complete
   */
  public Submission(long planId, int parts, long samples, long weight, boolean foldedByPart) {
    this.planId = planId;
    this.parts = parts;
    this.samples = samples;
    this.weight = weight;
    this.foldedByPart = foldedByPart;
  }

  /** Whether a record claims the same update: its number of parts, samples and ticket agree. */
  public boolean agreesWith(RecordHeader.Update update) {
    return update.parts() == parts
        && update.samples() == samples
        && (received.isEmpty() || Objects.equals(ticket, update.ticket()));
  }

  public boolean has(int part) {
    return received.containsKey(part);
  }

  public boolean overlaps(int[] other) {
    for (int segment : other) {
      if (segments.get(segment)) {
        return true;
      }
    }
    return false;
  }

  /** Of a masked update; else null. */
  public Ticket ticket() {
    return ticket;
  }

  /** Counts the site's streamed sums, which have no report of their own. */
  @Internal
  public void addStreamedBytes(long bytes) {
    payloadBytes += bytes;
  }

  public void add(RecordHeader.Update update) {
    ticket = update.ticket();
    received.put(
        update.part(),
        new Part(
            update.id(),
            update.segments(),
            update.sketch(),
            update.squaredNorm(),
            update.squaredBufferNorm()));
    for (int segment : update.segments()) {
      segments.set(segment);
    }
    if (update.zeros() != null) {
      IntStream.of(update.zeros()).forEach(zeros::set);
    }
    if (update.part() == 0) {
      metrics = update.metrics();
    }
    if (update.maskedMetrics() != null) {
      addMaskedMetrics(update.maskedMetrics());
    }
    payloadBytes += update.payloadBytes();
    denseBytes += update.denseBytes();
  }

  /**
   * Its client has named the tensors that it trained. {@link #write} does not store this.
   *
   * @param seed of the client in the round that it answers
   */
  public void declare(TensorList list, long seed) {
    tensors = list;
    clientSeed = seed;
  }

  /** Null if its client has trained all that it sends. */
  public TensorList tensors() {
    return tensors;
  }

  /** Its segments of frozen blocks whose deltas are all 0. {@link #write} does not store them. */
  public BitSet zeros() {
    return zeros;
  }

  /** Stands for the segments of its blocks that it leaves out. */
  public RecordId unchanged() {
    return RecordId.unchanged(clientSeed);
  }

  /** The segments that have arrived, in a new set. */
  public BitSet segments() {
    return (BitSet) segments.clone();
  }

  /** Whether a record is part of it. */
  public boolean has(MissingRecord record) {
    return received.values().stream()
        .map(Part::id)
        .anyMatch(id -> id.partition() == record.partition() && id.offset() == record.offset());
  }

  /** The record that brings a segment. */
  public RecordId payloadOf(int segment) {
    for (Part part : received.values()) {
      if (Arrays.binarySearch(part.segments(), segment) >= 0) {
        return part.id();
      }
    }
    if (tensors != null) {
      return unchanged();
    }
    throw new IllegalStateException("no part contains segment " + segment);
  }

  public boolean complete() {
    return received.size() == parts;
  }

  /** Whether it has all segments of one of these sets, and no others. */
  public boolean covers(Set<BitSet> wanted) {
    return wanted.contains(segments);
  }

  /** Indices of the blocks for which it counts, rising. */
  public List<Integer> blocks(ModelManifest manifest) {
    if (tensors != null) {
      return tensors.assigned();
    }
    return segments.stream()
        .mapToObj(segment -> manifest.segments().get(segment).block())
        .distinct()
        .toList();
  }

  public Iterable<Part> received() {
    return received.values();
  }

  /** Sketch of the whole update, added up in the order of its parts; empty without sketches. */
  public float[] sketch() {
    float[] sum = received.firstEntry().getValue().sketch().clone();
    for (Part part : received.tailMap(received.firstKey(), false).values()) {
      for (int i = 0; i < sum.length; i++) {
        sum[i] += part.sketch()[i];
      }
    }
    return sum;
  }

  /** L2 norm of what it says of all parameters. */
  public double norm() {
    return norm(Part::squaredNorm);
  }

  /** L2 norm of what it says of all buffers. */
  public double bufferNorm() {
    return norm(Part::squaredBufferNorm);
  }

  /** Added up in the order of its parts. */
  private double norm(ToDoubleFunction<Part> squaredNorm) {
    double squares = 0;
    for (Part part : received.values()) {
      squares += squaredNorm.applyAsDouble(part);
    }
    return Math.sqrt(squares);
  }

  /** The sample count that the update claims. */
  public long samples() {
    return samples;
  }

  /** The number of records of the whole update. */
  public int parts() {
    return parts;
  }

  public int records() {
    return received.size();
  }

  /** What its samples count for; 0 if the selection left it out. */
  public long weight() {
    return weight;
  }

  /** What its changes are multiplied with, from 0 to 1. */
  public double scale() {
    return scale;
  }

  /** Whether clipping, and not only its age, has scaled its parameter changes down. */
  public boolean isClipped() {
    return scale < discount;
  }

  /** The part of {@link #scale} that comes from clipping. */
  public double clip() {
    return isClipped() ? scale / discount : 1;
  }

  /** What the changes of its buffers are multiplied with, from 0 to 1. */
  public double bufferScale() {
    return bufferScale;
  }

  /** What is folded from now on is multiplied so. */
  public void scale(double changes, double buffers) {
    scale = changes;
    bufferScale = buffers;
  }

  /** Id of the plan that it answers. */
  public long planId() {
    return planId;
  }

  /** How many were complete before it in the round that it counts in. */
  int place() {
    return place;
  }

  /** Age of the model that it started from, when it joined the round that it counts in. */
  public long staleness() {
    return staleness;
  }

  /** What its age leaves of its changes, from 0 to 1. */
  public double discount() {
    return discount;
  }

  public void discount(double share) {
    discount = share;
  }

  /**
   * It is complete, and counts in the open round.
   *
   * @param before updates that were complete there before it
   * @param age of the model that it started from
   * @param greatestWeight that the round was made for
   */
  public void join(int before, long age, long greatestWeight) {
    place = before;
    staleness = age;
    weight = Math.min(weight, greatestWeight);
  }

  /** The selection says what it counts. */
  public void select(long chosen) {
    weight = chosen;
  }

  /** Whether its parts are folded as they come. */
  public boolean foldedByPart() {
    return foldedByPart;
  }

  /** From now on its parts wait for each other, and those that are there count for nothing. */
  public void holdBack() {
    foldedByPart = false;
  }

  /** Whether it takes part as a whole. */
  public boolean ordered() {
    return ordered;
  }

  public void order() {
    ordered = true;
  }

  public Map<String, Double> metrics() {
    return metrics;
  }

  /** {@link #write} does not store them. */
  @Internal
  public MaskedMetrics maskedMetrics() {
    return maskedMetrics;
  }

  @Internal
  public void addMaskedMetrics(MaskedMetrics masked) {
    maskedMetrics = masked;
  }

  public long payloadBytes() {
    return payloadBytes;
  }

  public long denseBytes() {
    return denseBytes;
  }

  public void write(DataOutput out) throws IOException {
    out.writeLong(planId);
    out.writeInt(parts);
    out.writeLong(samples);
    out.writeLong(weight);
    out.writeBoolean(foldedByPart);
    out.writeDouble(scale);
    out.writeDouble(bufferScale);
    out.writeInt(place);
    out.writeLong(staleness);
    out.writeDouble(discount);
    out.writeBoolean(ordered);
    out.writeLong(payloadBytes);
    out.writeLong(denseBytes);
    Fields.writeMetrics(metrics, out);
    out.writeBoolean(ticket != null);
    if (ticket != null) {
      Layout.of(Ticket.class).write(ticket, out);
    }
    out.writeInt(received.size());
    for (Map.Entry<Integer, Part> entry : received.entrySet()) {
      out.writeInt(entry.getKey());
      Fields.writeId(entry.getValue().id(), out);
      Fields.writeInts(entry.getValue().segments(), out);
      Fields.writeFloats(entry.getValue().sketch(), out);
      out.writeDouble(entry.getValue().squaredNorm());
      out.writeDouble(entry.getValue().squaredBufferNorm());
    }
  }

  public static Submission read(DataInput in) throws IOException {
    Submission read =
        new Submission(in.readLong(), in.readInt(), in.readLong(), in.readLong(), in.readBoolean());
    read.scale = in.readDouble();
    read.bufferScale = in.readDouble();
    read.place = in.readInt();
    read.staleness = in.readLong();
    read.discount = in.readDouble();
    read.ordered = in.readBoolean();
    read.payloadBytes = in.readLong();
    read.denseBytes = in.readLong();
    read.metrics = Fields.readMetrics(in);
    read.ticket = in.readBoolean() ? Layout.of(Ticket.class).read(in) : null;
    int received = in.readInt();
    for (int i = 0; i < received; i++) {
      int number = in.readInt();
      Part part =
          new Part(
              Fields.readId(in),
              Fields.readInts(in),
              Fields.readFloats(in),
              in.readDouble(),
              in.readDouble());
      read.received.put(number, part);
      for (int segment : part.segments()) {
        read.segments.set(segment);
      }
    }
    return read;
  }
}
