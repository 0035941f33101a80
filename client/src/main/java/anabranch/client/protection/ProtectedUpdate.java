// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import anabranch.protocol.Bytes;
import anabranch.protocol.avro.Records;
import anabranch.protocol.avro.UpdateParts;
import anabranch.protocol.codec.F32;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.codec.InfiniteBuffers;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Envelope;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.EncryptedBuffers;
import anabranch.protocol.privacy.EncryptedSlices;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.KeyStream;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.protocol.privacy.MaskedParameters;
import anabranch.protocol.privacy.Masks;
import anabranch.protocol.privacy.ModelKey;
import anabranch.protocol.privacy.OutOfRangeException;
import anabranch.protocol.privacy.Tickets;
import anabranch.protocol.signature.ClientKey;
import java.util.Arrays;
import java.util.Collection;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One update on its way out: clipped, noised, masked or encrypted, and sealed, as far as its plan
 * asks for it.
 */
public final class ProtectedUpdate {

  private static final Logger LOG = LoggerFactory.getLogger(ProtectedUpdate.class);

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
  private final long modelVersion;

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
    this.modelVersion = open.modelVersion();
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
   * @throws Refused if a value does not fit the range of a masked or encrypted round
   */
  public void protect(
      List<SegmentUpdate> plain,
      Map<Integer, float[]> received,
      long roundingSeed,
      Consumer<SegmentUpdate> out) {
    Refused.unless(
        plain.stream().allMatch(part -> part.valueCode() instanceof F32),
        "the plan's values are not float32");
    double scale = scale(plain);
    if (scale < 1 && noise == null) {
      LOG.warn(
          "round {}: aggregation.clipping scaled the update of {} down to the norm {}",
          plan.round(),
          head.clientId(),
          protection.clip());
    }
    byte[] dither = protection.masksWideParameters() ? MaskedParameters.ditherKey(plain) : null;
    Optional<SparseUpdate> sparse = SparseUpdate.of(plan, manifest);
    Optional<EncryptedSlices> slices = EncryptedSlices.of(plan);
    for (SegmentUpdate part : plain) {
      Segment segment = manifest.segments().get(part.segment());
      if (slices.isPresent() && !slices.get().includes(segment)) {
        out.accept(EncryptedSlices.unchanged(segment.index()));
        continue;
      }
      float[] values = floats(part);
      for (int i = 0; isClipped(part) && scale < 1 && i < values.length; i++) {
        values[i] = (float) (scale * values[i]);
      }
      if (isNoised()) {
        addNoise(values);
      }
      Bytes bytes;
      try {
        if (sparse.isPresent() && segment.role() != Role.BUFFER) {
          SingleWords grid = new SingleWords(plan, manifest, weight());
          Function<float[], long[]> quantize =
              sent -> grid.forMasking(segment, sent, roundingSeed + segment.index());
          float[] weights = received.get(segment.block());
          out.accept(sparse.get().mask(segment, values, weights, modelVersion, quantize, seeds));
          continue;
        }
        bytes =
            switch (protection.kind()) {
              case MASKED ->
                  masked(segment, values, received, roundingSeed + segment.index(), dither);
              case ENCRYPTED -> encrypted(segment, values, slice(received, segment));
              case PLAIN, SEALED -> Bytes.ofFloats(values);
            };
      } catch (OutOfRangeException e) {
        LOG.warn("round {}: {}", plan.round(), e.withValue());
        throw Refused.because(e);
      }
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

  /** Infinities become the largest float32, as they are in the update. */
  private static float[] slice(Map<Integer, float[]> blocks, Segment segment) {
    return InfiniteBuffers.saturated(
        Arrays.copyOfRange(
            blocks.get(segment.block()), segment.offset(), segment.offset() + segment.length()));
  }

  private Bytes masked(
      Segment segment,
      float[] values,
      Map<Integer, float[]> received,
      long roundingSeed,
      byte[] dither) {
    Optional<MaskedBuffers> wide = MaskedBuffers.of(plan, manifest, segment);
    if (wide.isPresent()) {
      return wide.get().encode(values, slice(received, segment), weight(), seeds, plan.planId());
    }
    SingleWords single = new SingleWords(plan, manifest, weight());
    Optional<MaskedParameters> parameters = MaskedParameters.of(plan, segment);
    if (parameters.isPresent()) {
      single.requireRange(segment, values, parameters.get().maxExponent());
      return parameters.get().encode(values, weight(), dither, seeds, plan.planId());
    }
    long[] numbers = single.forMasking(segment, values, roundingSeed);
    new Masks(protection.bits()).mask(numbers, seeds, plan.planId(), segment.index());
    return Hidden.pack(numbers, protection.bits());
  }

  private Bytes encrypted(Segment segment, float[] values, float[] received) {
    Optional<EncryptedBuffers> wide = EncryptedBuffers.of(manifest, segment);
    if (wide.isEmpty()) {
      return modelKey.encrypt(
          new SingleWords(plan, manifest, weight()).forEncryption(segment, values, received));
    }
    Refused.unless(
        weight() <= 1L << EncryptedBuffers.WEIGHT_BITS,
        "an encrypted update with buffers can count at most 2^%d samples: lower"
            + " round.max-samples",
        EncryptedBuffers.WEIGHT_BITS);
    return modelKey.encrypt(wide.get().encode(values, received, weight()));
  }

  /** Its records, each made when it is asked for. */
  public Iterator<byte[]> records(Collection<SegmentUpdate> segments) {
    if (!protection.kind().seals()) {
      return StreamSupport.stream(UpdateParts.split(head, segments).spliterator(), false)
          .map(Records::encode)
          .iterator();
    }
    return split(head, segments)
        .map(part -> sealed(federation, protection, Records.encode(part)))
        .map(part -> Records.encode(new Envelope(part, ticket.maskKey(), ticket.signature())))
        .iterator();
  }

  /** The parts of an update, or of an opener's answer, each with room for its envelope. */
  static Stream<ClientUpdate> split(ClientUpdate head, Collection<SegmentUpdate> segments) {
    return StreamSupport.stream(
        UpdateParts.split(head, segments, Records.MAX_BYTES - Envelope.OVERHEAD_BYTES)
            .spliterator(),
        false);
  }

  /** Seals a part for the job. */
  static Bytes sealed(String federation, Protection protection, byte[] part) {
    return ExchangeKey.seal(protection.jobKey(), Envelope.purpose(federation), part);
  }
}
