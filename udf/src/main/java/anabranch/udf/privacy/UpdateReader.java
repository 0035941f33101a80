// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.privacy;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.avro.Records;
import anabranch.protocol.codec.Dense;
import anabranch.protocol.codec.EncodingSettings;
import anabranch.protocol.codec.Hidden;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import anabranch.protocol.codec.Seeded;
import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.codec.SplitMix64;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.ClientMetrics;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Envelope;
import anabranch.protocol.message.MaskedMetrics;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segment;
import anabranch.protocol.privacy.Ciphers;
import anabranch.protocol.privacy.EncryptedBuffers;
import anabranch.protocol.privacy.EncryptedSlices;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.MaskedBuffers;
import anabranch.protocol.privacy.MaskedParameters;
import anabranch.protocol.privacy.OpenerKey;
import anabranch.protocol.privacy.Positions;
import anabranch.protocol.privacy.RingSum;
import anabranch.protocol.privacy.StreamedSum;
import anabranch.protocol.privacy.Tickets;
import anabranch.protocol.signature.RecordSignature;
import java.io.IOException;
import java.io.Serializable;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Optional;

/**
 * Takes updates out of their envelopes, and checks what can be checked of values that are hidden.
 */
public final class UpdateReader {

  /**
   * What a reader is made of, where it is needed.
   *
   * @param common the encoding whose positions all updates must have, or null if each has its own
   * @param seed of the federation, from which those of its plans follow
   */
  public record Source(String federation, PrivacyPolicy privacy, EncodingSettings common, long seed)
      implements Serializable {

    /** Of a federation without protection and noise. */
    public static final Source PLAIN = new Source("", PrivacyPolicy.NONE, null, 0);

    /**
     * @throws IllegalStateException if the job's key is not on this machine
     */
    public UpdateReader open(ModelManifest manifest) {
      return new UpdateReader(this, manifest);
    }
  }

  /**
   * @param envelope in which it came, or null
   * @param masked its masked metrics, or null if another part has them or there are none
   */
  public record Opened(ClientUpdate update, Envelope envelope, MaskedMetrics masked) {}

  private static final byte[] OF_OPENERS = OpenerKey.RECORD_KEY.getBytes(StandardCharsets.US_ASCII);

  private final Source source;
  private final Protection protection;
  private final ModelManifest manifest;
  private final ExchangeKey key;
  private final EncodingSettings common;
  private final SharedLowRank lowRank;

  private UpdateReader(Source source, ModelManifest manifest) {
    this.source = source;
    this.protection = source.privacy().protection();
    this.manifest = manifest;
    this.common = source.common() == null ? null : source.common().withoutFrozenBlocks(manifest);
    this.lowRank = common == null ? null : SharedLowRank.of(common).orElse(null);
    this.key = protection.kind().seals() ? readKey(source.privacy()) : null;
  }

  private static ExchangeKey readKey(PrivacyPolicy privacy) {
    ExchangeKey key;
    try {
      key = ExchangeKey.read(Path.of(privacy.keyFile()));
    } catch (IOException e) {
      throw new IllegalStateException(
          "every TaskManager needs protection.key-file: " + e.getMessage(), e);
    }
    if (!key.publicKey().toHex().equals(privacy.protection().jobKey())) {
      throw new IllegalStateException(
          ("protection.key-file %s belongs to the public key %s, which differs from"
                  + " protection.job-key")
              .formatted(privacy.keyFile(), key.publicKey().toHex()));
    }
    return key;
  }

  /** Reads the value of a record of the updates topic. */
  public Opened read(byte[] value) throws MalformedUpdateException {
    if (key == null) {
      return new Opened(Records.decodeClientUpdate(value, manifest), null, null);
    }
    Envelope envelope = Records.decodeEnvelope(value);
    byte[] record =
        key.open(Envelope.purpose(source.federation()), envelope.sealed())
            .orElseThrow(() ->
                new MalformedUpdateException(
                    Reason.NOT_OPENABLE,
                    "not sealed for this federation and the key " + protection.jobKey()));
    Optional<ClientMetrics> metrics =
        protection.kind() == Protection.Kind.MASKED
            ? Records.decodeIfClientMetrics(record)
            : Optional.empty();
    return metrics.isPresent()
        ? new Opened(metrics.get().asUpdate(), envelope, metrics.get().masked())
        : new Opened(Records.decodeClientUpdate(record, manifest), envelope, null);
  }

  /**
   * What can be read of a record that {@link #read} has refused, so that its sender can be told.
   */
  public Optional<ClientUpdate> readRejected(byte[] value) {
    // Also where it should have been sealed and is not.
    Optional<ClientUpdate> plain = Records.decodeRejectedUpdate(value);
    if (key == null || plain.isPresent()) {
      return plain;
    }
    try {
      return key.open(Envelope.purpose(source.federation()), Records.decodeEnvelope(value).sealed())
          .flatMap(Records::decodeRejectedUpdate);
    } catch (MalformedUpdateException e) {
      return Optional.empty();
    }
  }

  /** The number of the opener that has signed a record, from 1; 0 if none has. */
  public int opener(byte[] recordKey, byte[] value) {
    if (protection.openers() == null || !Arrays.equals(recordKey, OF_OPENERS)) {
      return 0;
    }
    try {
      return Tickets.signer(Records.decodeEnvelope(value))
              .map(protection.openers().signers()::indexOf)
              .orElse(-1)
          + 1;
    } catch (MalformedUpdateException e) {
      return 0;
    }
  }

  /** The ticket of a masked update; null if it has none with which openers could compute. */
  public Ticket ticket(Opened opened) {
    Envelope envelope = opened.envelope();
    // Between sites, the field has the digest of the plan's mask keys.
    boolean hasKey =
        protection.masksBetweenSites()
            ? envelope.maskKey().length() == Digest.LENGTH
            : protection.openers() != null && key.agreesWith(envelope.maskKey());
    if (!hasKey || envelope.signature().length() > RecordSignature.BYTES) {
      return null;
    }
    // Copies: the record is not to stay in memory for their sake.
    return new Ticket(
        opened.update().clientId(),
        Bytes.of(envelope.maskKey().toArray()),
        Bytes.of(envelope.signature().toArray()));
  }

  /** Whether values cannot be decoded. */
  public boolean hides() {
    return protection.kind().hides();
  }

  /** Whether a segment has words that mean something only in the round's sum. */
  @Internal
  public boolean hides(Segment segment) {
    return hides() || isLowRank(segment) || ExactSum.isSummed(manifest, segment);
  }

  private boolean isLowRank(Segment segment) {
    return lowRank != null && segment.role() != Role.BUFFER;
  }

  /**
   * Refuses a segment with other positions than all have, and hidden values that could not be
   * added.
   *
   * @param round that its update quotes
   */
  public void check(SegmentUpdate part, Segment segment, long round)
      throws MalformedUpdateException {
    if (ExactSum.isSummed(manifest, segment)) {
      checkExactSum(part);
      return;
    }
    if (common == null) {
      return;
    }
    if (manifest.encryption() != null
        && segment.role() != Role.BUFFER
        && EncryptedSlices.isUnchanged(part)) {
      return;
    }
    if (isLowRank(segment)) {
      checkLowRank(part, segment);
      return;
    }
    if (isSparseSum(segment)) {
      checkSparse(part, segment);
      return;
    }
    Positions positions =
        Positions.of(manifest, segment, common, SplitMix64.longAt(source.seed(), round));
    // Encoders switch to a dense index if the seed has drawn every element of a segment.
    boolean whole = part.indexCode() instanceof Dense && part.count() == positions.length();
    if (!(whole || part.indexCode().equals(positions.code()))
        || part.count() != positions.count()
        || part.group() != 1
        || part.index().length() > 0) {
      throw new MalformedUpdateException(
          Reason.WRONG_POSITIONS,
          "segment %d: every client must send the %d values of %s"
              .formatted(segment.index(), positions.count(), positions.code()));
    }
    if (hides() && !(part.valueCode() instanceof Hidden && canBeAdded(part, segment))) {
      throw new MalformedUpdateException(
          Reason.WRONG_PROTECTION,
          "segment %d does not have %d %s values"
              .formatted(segment.index(), part.count(), protection.kind().keyword()));
    }
  }

  private void checkExactSum(SegmentUpdate part) throws MalformedUpdateException {
    boolean isStreamed = StreamedSum.isOn(manifest);
    Bytes runs = isStreamed ? StreamedSum.runsOf(part.values()) : part.values();
    if (!(part.valueCode() instanceof Hidden) || ExactSum.lengths(runs).isEmpty()) {
      throw new MalformedUpdateException(
          Reason.WRONG_PROTECTION,
          "segment %d does not have the words of an exact sum, which needs a Python site of %s"
              .formatted(
                  part.segment(), isStreamed ? "release 0.5 or later" : "release 0.4 or later"));
    }
  }

  /**
   * The layout and the width of the words depend on the plan, and are checked when they are added.
   */
  private void checkLowRank(SegmentUpdate part, Segment segment) throws MalformedUpdateException {
    int bytes = part.values().length();
    // An unmasking server from before the preset answers for every element, and has to be named.
    boolean isOlderAnswer =
        protection.openers() != null
            && bytes == Hidden.packedBytes(segment.length(), protection.bits());
    if (!(isOlderAnswer || lowRank.canHaveLength(manifest, segment, bytes))
        || !(part.valueCode() instanceof Hidden)
        || !(part.indexCode() instanceof Dense)
        || part.index().length() > 0) {
      throw new MalformedUpdateException(
          Reason.WRONG_PROTECTION,
          "segment %d does not have the words of %s, which needs a current Python site"
              .formatted(segment.index(), common.preset()));
    }
  }

  private boolean isSparseSum(Segment segment) {
    return protection.kind() == Protection.Kind.MASKED
        && segment.role() != Role.BUFFER
        && common.sparsification().index().listsElements();
  }

  /** Positions and the exact length depend on the plan, and are checked when the sum is opened. */
  private void checkSparse(SegmentUpdate part, Segment segment) throws MalformedUpdateException {
    int length = segment.length();
    if (part.count() < 0
        || part.count() > length
        || part.group() != 1
        || part.indexCode() instanceof Seeded) {
      throw new MalformedUpdateException(
          Reason.WRONG_POSITIONS,
          "segment %d must list up to %d single elements".formatted(segment.index(), length));
    }
    part.indexCode().decode(part.index(), part.count(), length, new int[length]);
    if (!(part.valueCode() instanceof Hidden)
        || part.values().length() > Hidden.packedBytes(length, protection.bits())) {
      throw new MalformedUpdateException(
          Reason.WRONG_PROTECTION,
          "segment %d must have up to %d masked values".formatted(segment.index(), length));
    }
  }

  private boolean canBeAdded(SegmentUpdate part, Segment segment) {
    Bytes values = part.values();
    if (manifest.encryption() != null) {
      return EncryptedBuffers.of(manifest, segment)
          .map(wide -> wide.isUpdate(values))
          .orElseGet(() -> Ciphers.of(manifest.encryption()).isUpdate(values, part.count()));
    }
    if (protection.masksWideParameters() && segment.role() != Role.BUFFER) {
      return values.length() == MaskedParameters.payloadBytes(segment, part.count())
          || protection.masksBetweenSites()
              && RingSum.suits(segment)
              && values.length() == RingSum.scaledBytes(part.count());
    }
    // The exact length of wide buffers depends on the plan, and is checked when they are added.
    return protection.bits() > 0
            && values.length() == Hidden.packedBytes(part.count(), protection.bits())
        || segment.role() == Role.BUFFER
            && MaskedBuffers.isPossibleLength(segment, values.length());
  }
}
