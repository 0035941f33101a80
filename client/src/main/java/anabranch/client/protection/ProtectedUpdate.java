// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.avro.UpdateParts;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.SplitMix64;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockGrid;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Envelope;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.model.Encryption;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.KeyStream;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.ModelKey;
import anabranch.protocol.privacy.Tickets;
import anabranch.protocol.signature.ClientKey;
import java.util.Collection;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;

/**
 * One update on its way out: clipped, noised, masked or encrypted, and sealed, as far as its plan
 * asks for it.
 */
public final class ProtectedUpdate {

  /**
   * With fewer whole numbers on each side of 0 they are rounded at random, which is right in the
   * mean.
   */
  private static final long FINE = 1 << 10;

  /**
   * Noise is drawn in units of 2^−16 of its deviation: the low bits of a float would tell where it
   * came from.
   */
  private static final int NOISE_BITS = 16;

  private final Plan plan;
  private final Protection protection;
  private final Noise noise;
  private final String federation;
  private final ModelManifest manifest;
  private final ClientUpdate head;
  private final ModelKey modelKey;
  private final List<byte[]> seeds;
  private final Ticket ticket;

  ProtectedUpdate(
      Announcement open,
      ModelManifest manifest,
      ClientUpdate head,
      ClientKey signer,
      ModelKey modelKey) {
    this.plan = open.plan();
    this.protection = plan.protectionOrPlain();
    this.noise = plan.training().noise();
    this.federation = open.federation();
    this.manifest = manifest;
    this.head = head;
    this.modelKey = modelKey;
    if (protection.kind() == Protection.Kind.MASKED) {
      // Of this update alone: two payloads under one mask would show their difference.
      ExchangeKey own = ExchangeKey.generate();
      byte[] context = Masks.context(open);
      seeds = Masks.seeds(own, protection.openers(), context);
      ticket = Tickets.of(head.clientId(), own.publicKey(), context, signer);
    } else {
      seeds = List.of();
      ticket = new Ticket(head.clientId(), Bytes.EMPTY, Bytes.EMPTY);
    }
  }

  private boolean isNoised() {
    return noise != null && noise.by() == Noise.By.CLIENTS;
  }

  /** Whether its segments have to go through {@link #protect}, all together. */
  public boolean changesValues() {
    return protection.kind().hides() || isNoised();
  }

  /**
   * @param plain all its segments, as float32
   * @param received the weights that training began with, by block index
   * @param roundingSeed of this client in this round
   */
  public void protect(
      List<SegmentUpdate> plain,
      Map<Integer, float[]> received,
      long roundingSeed,
      Consumer<SegmentUpdate> out) {
    Refused.unless(
        plain.stream().allMatch(part -> part.valueCode() instanceof F32),
        "the plan's values are no float32");
    double scale = scale(plain);
    for (SegmentUpdate part : plain) {
      Segment segment = manifest.segments().get(part.segment());
      float[] values = floats(part);
      for (int i = 0; isClipped(part) && scale < 1 && i < values.length; i++) {
        values[i] = (float) (scale * values[i]);
      }
      if (isNoised()) {
        addNoise(values);
      }
      Bytes bytes =
          switch (protection.kind()) {
            case MASKED -> masked(segment, values, roundingSeed + segment.index());
            case ENCRYPTED -> encrypted(segment, values, received.get(segment.block()));
            case PLAIN, SEALED -> Bytes.ofFloats(values);
          };
      out.accept(
          new SegmentUpdate(
              part.segment(),
              part.reference(),
              part.count(),
              part.indexCode(),
              part.index(),
              protection.kind().hides() ? new Hidden() : new F32(),
              bytes,
              part.transform(),
              1));
    }
  }

  private static float[] floats(SegmentUpdate part) {
    float[] values = new float[part.count()];
    part.values().floats().get(values);
    return values;
  }

  /** Buffers are no changes; but noise has to cover whatever is sent. */
  private boolean isClipped(SegmentUpdate part) {
    return isNoised() || manifest.segments().get(part.segment()).role() != Role.BUFFER;
  }

  private double scale(List<SegmentUpdate> plain) {
    double clip = protection.clip() > 0 ? protection.clip() : Double.POSITIVE_INFINITY;
    double squares = 0;
    for (SegmentUpdate part : plain) {
      for (double value : isClipped(part) ? floats(part) : new float[0]) {
        squares += value * value;
      }
    }
    return Math.min(1, (isNoised() ? Math.min(clip, noise.clip()) : clip) / Math.sqrt(squares));
  }

  /** Values are cut towards 0 first, which keeps them within the clip. */
  private void addNoise(float[] values) {
    double deviation = noise.multiplier() * noise.clip() / Math.sqrt(noise.honest());
    double unit = Math.scalb(1.0, Math.getExponent(deviation) - NOISE_BITS);
    KeyStream stream = new KeyStream(KeyStream.freshKey());
    for (int i = 0; i < values.length; i++) {
      values[i] =
          (float)
              (((long) (values[i] / unit) + Math.rint(deviation / unit * stream.nextGaussian()))
                  * unit);
    }
  }

  private long weight() {
    return Math.min(head.samples(), plan.maxSamples());
  }

  private Bytes masked(Segment segment, float[] values, long roundingSeed) {
    BlockGrid grid =
        plan.grids().stream()
            .filter(each -> each.block() == segment.block())
            .findFirst()
            .orElseThrow();
    Masks masks = new Masks(protection.bits());
    double factor = Math.scalb((double) weight(), -grid.unitExponent());
    double bound = Math.scalb(1.0, grid.maxExponent());
    boolean staysClipped = noise != null && noise.by() == Noise.By.JOB;
    boolean fine = masks.bound(plan.cohort().size()) >= FINE;
    long[] numbers = new long[values.length];
    for (int i = 0; i < numbers.length; i++) {
      double units = factor * Math.max(-bound, Math.min(bound, values[i]));
      numbers[i] =
          (long)
              (staysClipped
                  ? units
                  : fine
                      ? Math.rint(units)
                      : Math.floor(units + SplitMix64.doubleAt(roundingSeed, i)));
    }
    masks.mask(numbers, seeds, plan.planId(), segment.index());
    return Hidden.pack(numbers, protection.bits());
  }

  /** The job only adds, so buffers too are sent as changes. */
  private Bytes encrypted(Segment segment, float[] values, float[] received) {
    double factor =
        Math.scalb(
            (double) weight() / protection.totalWeight(), -manifest.encryption().unitExponent());
    long bound = 1L << Encryption.VALUE_BITS;
    long[] numbers = new long[values.length];
    for (int i = 0; i < numbers.length; i++) {
      float change =
          segment.role() == Role.BUFFER ? values[i] - received[segment.offset() + i] : values[i];
      numbers[i] = Math.max(-bound, Math.min(bound, (long) Math.rint(factor * change)));
    }
    return modelKey.encrypt(numbers);
  }

  /** Its records, each made when it is asked for. */
  public Iterator<byte[]> records(Collection<SegmentUpdate> segments) {
    if (!protection.kind().seals()) {
      return StreamSupport.stream(UpdateParts.split(head, segments).spliterator(), false)
          .map(Records::encode)
          .iterator();
    }
    return sealed(federation, protection, head, segments)
        .map(part -> Records.encode(new Envelope(part, ticket.maskKey(), ticket.signature())))
        .iterator();
  }

  /** The parts of an update, or of an opener's answer, each sealed for the job. */
  static Stream<Bytes> sealed(
      String federation,
      Protection protection,
      ClientUpdate head,
      Collection<SegmentUpdate> segments) {
    return StreamSupport.stream(
            UpdateParts.split(head, segments, Records.MAX_BYTES - Envelope.OVERHEAD_BYTES)
                .spliterator(),
            false)
        .map(
            part ->
                ExchangeKey.seal(
                    protection.jobKey(), Envelope.purpose(federation), Records.encode(part)));
  }
}
