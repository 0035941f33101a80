// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.segment;

import static anabranch.udf.segment.SegmentDownlink.damped;
import static anabranch.udf.segment.SegmentDownlink.travelsAsChange;

import anabranch.protocol.Bytes;
import anabranch.protocol.codec.DecodedSegment;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.InfiniteBuffers;
import anabranch.protocol.codec.Reference;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.lowrank.Directions;
import anabranch.protocol.message.Mixing;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.AdditiveCipher;
import anabranch.protocol.privacy.Ciphers;
import anabranch.protocol.privacy.EncryptedBuffers;
import anabranch.protocol.privacy.EncryptedSlices;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.privacy.Masks;
import anabranch.udf.aggregation.Bands;
import anabranch.udf.aggregation.DownlinkEncoder;
import anabranch.udf.aggregation.FixedPointGrid;
import anabranch.udf.aggregation.PartialDeltas;
import anabranch.udf.aggregation.RunningMean;
import anabranch.udf.aggregation.optimizer.ControlVariate;
import anabranch.udf.aggregation.rule.GatheringRule;
import anabranch.udf.aggregation.rule.SummingRule;
import anabranch.udf.message.Order;
import anabranch.udf.message.PluginOrigin;
import anabranch.udf.message.RecordId;
import anabranch.udf.message.RoundTerms;
import anabranch.udf.message.Sealed;
import anabranch.udf.message.SegmentProgress.Tally;
import anabranch.udf.message.Untrained;
import anabranch.udf.payload.SegmentPayload;
import anabranch.udf.stage.freezing.Movement;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/**
 * The segment that orders are obeyed for. Whatever several orders in a row need is read from the
 * store once and written back once.
 */
final class OpenSegment {

  private final ModelManifest manifest;
  private final SegmentPublisher publisher;
  private final PayloadDecoder decoder;
  private final MovementProbe probe;
  private final UnchangedPayloads unchanged;
  private final SegmentDownlink downlink;
  private final SpareSums spare = new SpareSums();

  /** Null unless the model is encrypted. */
  private final AdditiveCipher cipher;

  private SegmentStore store;
  private SegmentAggregator.Output out;
  private Borrowed<float[]> model;
  private Borrowed<float[]> published;
  private Borrowed<float[]> residual;
  private Borrowed<float[][]> moments;
  private Borrowed<Order> begin;
  private Borrowed<long[][]> sums;
  private Borrowed<long[][]> bandSums;
  private long weight;
  private long steps;
  private boolean unpublished;
  private boolean lost;
  private boolean spoiled;

  OpenSegment(ModelManifest manifest, SegmentPublisher publisher) {
    this.manifest = manifest;
    this.publisher = publisher;
    this.decoder = new PayloadDecoder(manifest);
    this.probe = new MovementProbe(manifest);
    this.unchanged = new UnchangedPayloads(manifest);
    this.downlink = new SegmentDownlink(manifest, decoder);
    this.cipher = manifest.encryption() == null ? null : Ciphers.of(manifest.encryption());
  }

  void begin(SegmentStore segment, Tally tally, SegmentAggregator.Output output) {
    store = segment;
    out = output;
    model = new Borrowed<>(segment.model);
    published = new Borrowed<>(segment.published);
    residual = new Borrowed<>(segment.residual);
    moments = new Borrowed<>(segment.moments);
    begin = new Borrowed<>(segment.begin);
    sums = new Borrowed<>(segment.sums);
    bandSums = new Borrowed<>(segment.bandSums);
    downlink.begin(segment);
    weight = tally.weight();
    steps = tally.steps();
    unpublished = tally.unpublished();
    lost = tally.lost();
    spoiled = tally.spoiled();
  }

  /** Writes back what has changed. */
  Tally end() {
    model.giveBack();
    published.giveBack();
    residual.giveBack();
    moments.giveBack();
    begin.giveBack();
    sums.giveBack();
    bandSums.giveBack();
    downlink.end();
    return new Tally(weight, steps, unpublished, lost, spoiled);
  }

  /** Whether contributions are added up one by one, under the rule of the round. */
  boolean addsUp() {
    return cipher == null && terms().rule() instanceof SummingRule;
  }

  /** Lets a payload take part in the round, under a rule that adds up. */
  void fold(Order.Fold fold, SegmentPayload payload) {
    BandSums bands = bands(bandSums.get());
    sums.set(added(sums.get(), bands, fold, payload));
    bandSums.set(bands.toArrays());
    sums.changedInPlace();
    weight += fold.weight();
  }

  /** The payload of an update that has left this segment out. */
  SegmentPayload unchanged(RecordId id, int segment) {
    return unchanged.of(id, segment, terms(), this::finiteModel);
  }

  /** A contribution to the round is gone from the log. */
  void lose() {
    lost = true;
  }

  /** Takes in a payload for the order that waits for it. */
  void gather(Gathering gathering, SegmentPayload payload) {
    int place = gathering.come(payload.id());
    if (gathering.order instanceof Order.Step) {
      List<Order.Fold> folds = gathering.foldsOf(payload.id());
      if (cipher != null) {
        gathering.ciphertext = withCiphertext(gathering.ciphertext, payload.update());
      } else if (addsUp()) {
        BandSums bands = bands(gathering.bandSums);
        folds.forEach(fold -> gathering.sums = added(gathering.sums, bands, fold, payload));
        gathering.bandSums = bands.toArrays();
      } else {
        gathering.elements[place] = decoder.elements(payload, folds.get(0), this::finiteModel);
      }
    } else if (gathering.order instanceof Order.Compare) {
      gathering.elements[place] = decoder.elements(payload, 1);
    } else {
      gathering.payload = payload;
    }
  }

  /** Adds an encrypted update to the next version, which is null before the round's first. */
  private Bytes withCiphertext(Bytes next, SegmentUpdate update) {
    if (EncryptedSlices.isUnchanged(update)) {
      return next == null ? store.ciphertext.get() : next;
    }
    Optional<EncryptedBuffers> wide =
        EncryptedBuffers.of(manifest, manifest.segments().get(update.segment()));
    return wide.isPresent()
        ? wide.get().add(next == null ? store.ciphertext.get() : next, next, update.values())
        : cipher.add(next == null ? store.ciphertext.get() : next, update.values(), update.count());
  }

  /**
   * Obeys any order but a fold.
   *
   * @param gathering what it needs to know of payloads, complete; null if it needs none
   */
  void obey(Order order, Gathering gathering) {
    if (order instanceof Order.Compare compare) {
      float[] base = terms().reference() == Reference.WEIGHTS ? model.get() : null;
      out.publish(SegmentComparison.of(compare, gathering.elements, base));
    } else if (order instanceof Order.Begin next) {
      begin(next);
    } else if (order instanceof Order.Step step) {
      step(step, manifest.segments().get(order.segment()), gathering);
    } else if (order instanceof Order.Discard) {
      forgetContributions();
    } else if (order instanceof Order.Publish publish) {
      publish(publish, manifest.segments().get(order.segment()));
    } else if (order instanceof Order.Average average) {
      store.average.put(RunningMean.next(store.average.get(), model.get(), average.share()));
    } else if (order instanceof Order.PublishAverage publish) {
      // A job that began without state has none, and must not replace the one that was published.
      Optional.ofNullable(store.average.get())
          .ifPresent(values -> out.publish(publisher.average(publish, values)));
    } else if (order instanceof Order.PublishBest best) {
      out.publish(publisher.best(best, model.get()));
    } else if (order instanceof Order.RollBack back) {
      rollBack(gathering.payload, back.clientsForget());
    } else if (order instanceof Order.ResetVariates) {
      if (begin.get() != null && terms().optimizer() instanceof ControlVariate) {
        moments.set(null);
        steps = 0;
      }
    } else if (order instanceof Order.Load) {
      load(gathering.payload);
    } else if (order instanceof Order.Apply) {
      decoder.decodePublished(gathering.payload);
      float[] values = model.get().clone();
      decoder.decoded().applyTo(gathering.payload.update().reference(), values, 0);
      model.set(values);
    }
  }

  private void load(SegmentPayload payload) {
    if (cipher != null) {
      store.ciphertext.put(Bytes.of(payload.update().values().toArray()));
      return;
    }
    decoder.decodePublished(payload);
    DecodedSegment decoded = decoder.decoded();
    model.set(Arrays.copyOf(decoded.values(), decoded.count()));
  }

  /** Where the record is gone the segment stays, which the operator sees by the digests. */
  private void rollBack(SegmentPayload payload, boolean clientsForget) {
    if (payload != null) {
      load(payload);
      // Control variates are the sum of what clients keep, and older clients ignore a rollback.
      if (clientsForget
          || begin.get() == null
          || !(terms().optimizer() instanceof ControlVariate)) {
        moments.set(null);
        steps = 0;
      }
      residual.set(null);
      downlink.reset();
      store.directions.put(null);
      if (store.average.get() != null) {
        store.average.put(model.get().clone());
      }
    }
  }

  private void begin(Order.Begin next) {
    boolean other =
        begin.get() != null
            && !terms().optimizer().getClass().equals(next.terms().optimizer().getClass());
    if (other) {
      // What another optimizer kept means nothing to this one.
      moments.set(null);
      steps = 0;
    }
    if (begin.get() != null && !Objects.equals(damped(terms()), damped(next.terms()))) {
      downlink.reset();
    }
    begin.set(next);
  }

  private float[] finiteModel() {
    return InfiniteBuffers.saturated(model.get());
  }

  Order.Begin currentRound() {
    return begin == null ? null : (Order.Begin) begin.get();
  }

  private boolean usesPlugin() {
    return PluginOrigin.of(terms().rule().getClass()).isPresent()
        || PluginOrigin.of(terms().optimizer().getClass()).isPresent();
  }

  /** Built-in methods give finite results. A NaN from a plug-in would never leave the model. */
  private void requireNumbers(Segment segment) {
    if (!usesPlugin()) {
      return;
    }
    float[] values = residual.get() == null ? model.get() : residual.get();
    for (int i = 0; i < values.length; i++) {
      if (Float.isNaN(values[i])) {
        throw new ArithmeticException(
            "tensor '%s' would become NaN".formatted(manifest.tensorAt(segment, i).name()));
      }
    }
  }

  private RoundTerms terms() {
    return ((Order.Begin) begin.get()).terms();
  }

  private LowRankSegment lowRank(int segment) {
    return new LowRankSegment(terms().lowRank(), manifest, manifest.segments().get(segment));
  }

  private WideParameterSum wideParameters(int segment) {
    return WideParameterSum.of(manifest, manifest.segments().get(segment), terms());
  }

  private BandSums bands(long[][] stored) {
    Bands bands = terms().bands() == null ? Bands.OF_OLDER_ROUND : terms().bands();
    return new BandSums(bands, stored, spare::take);
  }

  private long[][] added(long[][] before, BandSums bands, Order.Fold fold, SegmentPayload payload) {
    if (ExactSum.isSummed(manifest, manifest.segments().get(fold.segment()))) {
      return ExactSumSegment.add(before, fold, payload.update().values());
    }
    if (terms().wideBuffers() != null) {
      return new WideBufferSum(manifest, fold.segment(), terms().wideBuffers())
          .add(before, fold, payload.update().values());
    }
    if (terms().wideParameters() != null) {
      return wideParameters(fold.segment()).add(before, fold, payload.update());
    }
    if (terms().lowRank() != null) {
      return lowRank(fold.segment()).add(before, fold, payload.update());
    }
    if (terms().sparse() != null) {
      return new SparseMaskedSum(terms().sparse(), manifest.segments().get(fold.segment()))
          .add(before, fold, payload.update());
    }
    if (terms().maskBits() > 0) {
      long[][] sum =
          before == null
              ? spare.take(1, decoder.transform(terms().transform(), fold.segment()).coefficients())
              : before;
      // Clients have multiplied by their weights themselves.
      new Masks(terms().maskBits())
          .add(sum[0], payload.update(), (fold.weight() < 0 ? -1 : 1) * (long) fold.scale());
      return sum;
    }
    SummingRule rule = (SummingRule) terms().rule();
    int coefficients = decoder.decodeClipped(payload, fold, this::finiteModel);
    long[][] sum = before == null ? spare.take(rule.sums(), coefficients) : before;
    double scaledWeight = new FixedPointGrid(terms().unitExponent()).scaledWeight(fold.weight());
    int[] ends = decoder.runsOfOneScale(payload);
    bands.fold(rule, sum, decoder.decoded(), ends, fold.weight(), scaledWeight * fold.scale());
    return sum;
  }

  private void forgetContributions() {
    spare.giveBack(sums.get());
    spare.giveBack(bandSums.get());
    sums.set(null);
    bandSums.set(null);
    weight = 0;
    lost = false;
  }

  private void step(Order.Step order, Segment segment, Gathering gathering) {
    if (cipher != null) {
      spoiled = gathering != null && gathering.lost;
      if (gathering != null && !spoiled) {
        store.ciphertext.put(gathering.ciphertext);
      }
      return;
    }
    unpublished |= !isUntouched(order.untrained(), segment) && order.streamedSum() == null;
    if (terms().reference() == Reference.WEIGHTS && residual.get() != null) {
      // Owed to a sequence of changes, which ends here.
      residual.set(null);
    }
    if (gathering != null) {
      lost |= gathering.lost;
      gathering.folds.forEach(fold -> weight += fold.weight());
    }
    if (weight > 0 && order.weight() != null) {
      weight = order.weight();
    }
    sums.set(Gathering.together(sums.get(), gathering == null ? null : gathering.sums));
    if (ExactSum.isSummed(manifest, segment)) {
      openExactSum(segment, order.streamedSum());
      return;
    }
    ServerStep.Mean wide = null;
    if (terms().lowRank() == null && store.directions.get() != null) {
      store.directions.put(null);
    }
    if (weight > 0 && !lost && terms().wideBuffers() != null) {
      wide =
          new WideBufferSum(manifest, segment.index(), terms().wideBuffers())
              .mean(sums.get(), finiteModel(), weight)
              .orElse(null);
      lost = wide == null;
    } else if (weight > 0 && !lost && terms().wideParameters() != null) {
      wide =
          wideParameters(segment.index())
              .mean((SummingRule) terms().rule(), sums.get(), weight, store.extent::put)
              .orElse(null);
      lost = wide == null;
    } else if (weight > 0 && !lost && terms().sparse() != null) {
      wide =
          new SparseMaskedSum(terms().sparse(), segment)
              .open(sums.get(), model.get(), weight, terms().unitExponent(), store.elected::put)
              .orElse(null);
      lost = wide == null;
    } else if (weight > 0 && !lost && terms().lowRank() != null) {
      wide = lowRank(segment.index()).open(sums.get(), weight, store.directions).orElse(null);
      lost = wide == null;
    } else if (weight > 0 && !lost && terms().maskBits() > 0) {
      lost = !new Masks(terms().maskBits()).centre(sums.get()[0]);
    }
    if (weight > 0 && !lost) {
      if (order.noise() != null) {
        SumNoise.add(sums.get()[0], order.noise(), terms().unitExponent());
      }
      move(segment, terms(), order, wide == null ? mean(segment, terms(), gathering) : wide);
      requireNumbers(segment);
    }
    spoiled = lost;
    forgetContributions();
  }

  /** After a spoiled sum the digest stays, so the sites send their values again. */
  private void openExactSum(Segment segment, Integer streamed) {
    Optional<Bytes> sum =
        weight > 0 && !lost
            ? ExactSumSegment.open(manifest, sums.get(), model.get())
            : Optional.empty();
    if (streamed != null) {
      out.publishNow(publisher.streamedSum(segment, streamed, sum.orElse(null)));
    } else if (sum.isPresent()) {
      store.exactSum.put(sum.get());
      published.set(published.get() == null ? model.get() : published.get());
      model.set(ExactSum.model(sum.get()));
    }
    spoiled = streamed == null && sum.isEmpty();
    forgetContributions();
  }

  /** Where versions travel as changes, the model is what clients hold, and the rest is residual. */
  private void move(Segment segment, RoundTerms round, Order.Step order, ServerStep.Mean combined) {
    Mixing mixing = order.mixing();
    int own = round.optimizer().arrays();
    int arrays = own + (mixing.recalled() > 0 ? 1 : 0);
    if (moments.get() == null ? arrays > 0 : moments.get().length != arrays) {
      moments.set(arrays == 0 ? null : new float[arrays][segment.length()]);
    }
    float[][] kept = arrays > 0 ? moments.get() : new float[0][];
    boolean buffer = segment.role() == Role.BUFFER;
    float[] finite = buffer ? finiteModel() : model.get();
    ServerStep.Mean mean = RoundMean.mixed(combined, mixing, round.reference(), finite);
    if (mixing.recalled() > 0) {
      mean = RoundMean.withMemory(mean, mixing.recalled(), kept[own]);
    }
    if (isUntouched(order.untrained(), segment)) {
      // Only the memory of innovations moves, which has to stay in step with the clients.
      mean.of(0, segment.length(), new double[segment.length()]);
      moments.changedInPlace();
      return;
    }
    steps++;
    ServerStep step = new ServerStep(round.optimizer(), kept, steps);
    PartialStep partial = new PartialStep(order.untrained(), kept, own);
    mean = partial.neutral(mean, round.reference() == Reference.WEIGHTS ? finite : null);
    if (damped(round) != null) {
      float[] moved = partial.undo(null, step.change(null, mean, segment.length(), usesPlugin()));
      residual.set(partial.undo(residual.get(), downlink.addResidual(moved, residual.get())));
    } else if (travelsAsChange(round) || residual.get() != null) {
      float[] owed = residual.get();
      residual.set(partial.undo(owed, step.change(owed, mean, segment.length(), usesPlugin())));
    } else {
      float[] before = model.get();
      if (published.get() == null) {
        published.set(before);
      }
      float[] next = step.next(finite, mean, round.reference());
      model.set(partial.undo(before, buffer ? InfiniteBuffers.restored(next, before) : next));
    }
    if (arrays > 0) {
      moments.changedInPlace();
    }
  }

  private ServerStep.Mean mean(Segment segment, RoundTerms round, Gathering gathering) {
    if (round.rule() instanceof SummingRule rule) {
      BandSums bands = bands(bandSums.get());
      bands.add(gathering == null ? null : gathering.bandSums);
      return RoundMean.ofSums(
          rule,
          sums.get(),
          bands,
          weight,
          new FixedPointGrid(round.unitExponent()),
          decoder.transform(round.transform(), segment.index()),
          segment.length());
    }
    return RoundMean.ofAll((GatheringRule) round.rule(), List.of(gathering.elements));
  }

  private static boolean isUntouched(Untrained untrained, Segment segment) {
    return untrained != null && untrained.count() == segment.length();
  }

  private void publishDelta(Order.Publish order, Segment segment, SegmentUpdate change) {
    out.publish(
        publisher.delta(segment, order.version(), order.fromVersion(), change, order.timestamp()));
  }

  private void publish(Order.Publish order, Segment segment) {
    if (store.directions.get() != null) {
      // Before the delta, so that a client has them when its download ends.
      out.publish(publisher.directions(segment, order, store.directions.get()));
    }
    if (store.exactSum.get() != null) {
      out.publish(publisher.exactSum(segment, order, store.exactSum.get()));
      store.exactSum.put(null);
    }
    if (!unpublished) {
      Bytes values = cipher == null ? Bytes.ofFloats(model.get()) : store.ciphertext.get();
      spoiled &= !isUntouched(order.untrained(), segment);
      if (order.delta()) {
        boolean replaced = cipher != null && !isUntouched(order.untrained(), segment);
        publishDelta(
            order,
            segment,
            replaced
                ? PartialDeltas.ciphertext(segment, values)
                : PartialDeltas.empty(segment.index()));
      }
      if (order.whole()) {
        out.publish(publisher.whole(segment, order.version(), values, order.timestamp()));
      }
      seal(order, values, 0, null, false);
      return;
    }
    RoundTerms round = terms();
    float[] before = published.get() == null ? model.get() : published.get();
    boolean grew = downlink.residualGrew();
    DownlinkEncoder.Step next = next(order, segment, round);
    model.set(next.values());
    published.set(null);
    unpublished = false;
    if (round.downlink() != null || order.delta()) {
      publishDelta(order, segment, SegmentDownlink.compressed(order, before, next.update()));
    }
    Bytes values = Bytes.ofFloats(next.values());
    if (order.whole()) {
      out.publish(publisher.whole(segment, order.version(), values, order.timestamp()));
    }
    Movement movement = probe.measure(round.probe(), segment, before, next.values(), store.trace);
    seal(order, values, MovementProbe.squaredChange(next.values(), before), movement, grew);
  }

  /** What is published; what its encoding leaves out is kept. */
  private DownlinkEncoder.Step next(Order.Publish order, Segment segment, RoundTerms round) {
    boolean byChange = travelsAsChange(round) && !ExactSum.isSummed(manifest, segment);
    // Clients accept infinite buffers only in a dense delta.
    int[] trained =
        order.untrained() == null || segment.role() == Role.BUFFER
            ? null
            : order.untrained().trained(segment.length());
    if (!byChange && residual.get() == null) {
      if (round.downlink() == null && !order.delta()) {
        return new DownlinkEncoder.Step(null, model.get(), null);
      }
      return trained == null
          ? DownlinkEncoder.values(segment.index(), model.get())
          : new DownlinkEncoder.Step(
              PartialDeltas.values(segment.index(), model.get(), trained), model.get(), null);
    }
    float[] change = residual.get() == null ? new float[segment.length()] : residual.get();
    // Where changes travel no longer, the first whole version takes in all that is owed.
    EncodingSettings encoding = byChange ? round.downlink() : EncodingSettings.DENSE_F32;
    DownlinkEncoder.Step encoded = downlink.encode(order, model.get(), change, encoding, trained);
    residual.set(encoded.residual());
    return encoded;
  }

  private void seal(
      Order.Publish order, Bytes values, double squaredChange, Movement movement, boolean grew) {
    Digest digest = Digest.ofContent(values.array(), 0, values.length());
    Bytes directions = store.directions.get();
    boolean hasMoved = directions != null && squaredChange > 0;
    out.seal(
        new Sealed(
            order.segment(),
            order.sequence(),
            order.version(),
            digest,
            squaredChange,
            movement,
            spoiled,
            store.elected.get(),
            grew,
            directions == null
                ? null
                : Digest.ofContent(directions.array(), directions.offset(), directions.length()),
            hasMoved && Directions.isSaturated(directions),
            hasMoved && Directions.wasLimited(directions),
            store.extent.get()));
    store.elected.put(null);
    store.extent.put(null);
  }
}
