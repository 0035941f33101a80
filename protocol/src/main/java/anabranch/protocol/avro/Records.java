// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

import anabranch.protocol.Internal;
import anabranch.protocol.codec.MalformedUpdateException;
import anabranch.protocol.codec.MalformedUpdateException.Reason;
import anabranch.protocol.codec.PackedValues;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientMetrics;
import anabranch.protocol.message.ClientReceipt;
import anabranch.protocol.message.ClientSkip;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.ControlRecord;
import anabranch.protocol.message.Envelope;
import anabranch.protocol.message.ModelDelta;
import anabranch.protocol.message.ModelSegment;
import anabranch.protocol.model.ModelManifest;
import java.util.Map;
import java.util.Optional;

/**
 * The records by which clients and the job talk, to bytes and back, in Avro's single-object
 * encoding: {@code C3 01}, the fingerprint of the writer's schema in eight bytes, the body. Equal
 * records give equal bytes. Decoded byte fields are runs of the array that was passed in, without a
 * copy, so nobody may change it afterwards. All methods may be called from any thread.
 *
 * <p>A record is written with the oldest schema that can hold its values. If that is not a baseline
 * schema, the record carries it, and readers resolve it against their own.
 *
 * <p>The records that clients write, {@link ClientUpdate} and {@link ClientCheckIn}, are checked
 * down to the ranges of their fields and refused with a checked exception. The others are refused
 * with {@link UnreadableRecordException}. Nothing else is ever thrown for bytes that were passed
 * in, whatever they are; {@code null}, the value of a tombstone, counts as no bytes.
 */
public final class Records {

  /**
   * The most bytes that a record of the protocol may have, header included: a Kafka broker's own
   * default limit is 1 MiB for a whole batch.
   */
  public static final int MAX_BYTES = 900_000;

  private static final SchemaStore SCHEMAS = SchemaStore.load();

  static final RecordFormat<ClientCheckIn> CHECK_IN = format(ClientCheckIn.class);
  static final RecordFormat<ClientUpdate> UPDATE = format(ClientUpdate.class);
  static final RecordFormat<Announcement> ANNOUNCEMENT = format(Announcement.class);
  static final RecordFormat<ModelManifest> MANIFEST = format(ModelManifest.class);
  static final RecordFormat<ModelSegment> SEGMENT = format(ModelSegment.class);
  static final RecordFormat<ModelDelta> DELTA = format(ModelDelta.class);
  static final RecordFormat<ControlRecord> CONTROL = format(ControlRecord.class);
  static final RecordFormat<ClientReceipt> RECEIPT = format(ClientReceipt.class);
  static final RecordFormat<Envelope> ENVELOPE = format(Envelope.class);
  static final RecordFormat<ClientSkip> SKIP = format(ClientSkip.class);
  static final RecordFormat<ClientMetrics> METRICS = format(ClientMetrics.class);

  private Records() {}

  private static <T> RecordFormat<T> format(Class<T> type) {
    return new RecordFormat<>(type, SCHEMAS);
  }

  /**
   * @throws IllegalArgumentException if the record is larger than {@link #MAX_BYTES}
   */
  public static byte[] encode(ClientCheckIn record) {
    return CHECK_IN.encode(record);
  }

  /**
   * @throws IllegalArgumentException if the record is larger than {@link #MAX_BYTES}: {@link
   *     UpdateParts} cuts it into smaller ones
   */
  public static byte[] encode(ClientUpdate record) {
    return UPDATE.encode(record);
  }

  /**
   * @throws IllegalArgumentException if the record is larger than {@link #MAX_BYTES}
   */
  public static byte[] encode(Announcement record) {
    return ANNOUNCEMENT.encode(record);
  }

  /**
   * @throws IllegalArgumentException if the record is larger than {@link #MAX_BYTES}
   */
  public static byte[] encode(ModelManifest record) {
    return MANIFEST.encode(record);
  }

  /**
   * @throws IllegalArgumentException if the record is larger than {@link #MAX_BYTES}
   */
  public static byte[] encode(ModelSegment record) {
    return SEGMENT.encode(record);
  }

  /**
   * @throws IllegalArgumentException if the record is larger than {@link #MAX_BYTES}
   */
  public static byte[] encode(ModelDelta record) {
    return DELTA.encode(withBlockInvertedIfPacked(record));
  }

  /** Older readers skip a delta of an unknown block, and then fetch the full version. */
  private static ModelDelta withBlockInvertedIfPacked(ModelDelta delta) {
    return PackedValues.isPacked(delta.change())
        ? new ModelDelta(~delta.block(), delta.version(), delta.fromVersion(), delta.change())
        : delta;
  }

  /**
   * Of some metrics those that an update may carry, finite and with a name of 1 to 64 visible
   * characters, at most 64 of them: one more, and the whole update would be refused.
   */
  public static Map<String, Double> allowedMetrics(Map<String, Double> metrics) {
    return ClientRecordRules.allowed(metrics);
  }

  /** Bytes that an update would take as one record, of whatever size; none are written. */
  public static long size(ClientUpdate record) {
    return UPDATE.size(record);
  }

  /** Bytes that a segment's version takes; none are written. */
  public static long size(ModelSegment record) {
    return SEGMENT.size(record);
  }

  /**
   * @throws IllegalArgumentException if the record is larger than {@link #MAX_BYTES}
   */
  public static byte[] encode(ControlRecord record) {
    return CONTROL.encode(record);
  }

  public static byte[] encode(ClientReceipt record) {
    return RECEIPT.encode(record);
  }

  public static byte[] encode(Envelope record) {
    return ENVELOPE.encode(record);
  }

  /**
   * @throws MalformedUpdateException with {@link Reason#UNREADABLE} if the bytes are no check-in
   */
  public static ClientCheckIn decodeClientCheckIn(byte[] bytes) throws MalformedUpdateException {
    try {
      ClientCheckIn checkIn = CHECK_IN.decode(bytes);
      ClientRecordRules.check(checkIn);
      return checkIn;
    } catch (UnreadableRecordException e) {
      throw new MalformedUpdateException(Reason.UNREADABLE, e.getMessage());
    }
  }

  /**
   * @throws MalformedUpdateException with {@link Reason#UNREADABLE} if the bytes are no update
   */
  public static ClientUpdate decodeClientUpdate(byte[] bytes) throws MalformedUpdateException {
    return decodeClientUpdate(bytes, 0, bytes == null ? 0 : bytes.length);
  }

  /**
   * For senders nobody vouches for: what is allocated is bounded by the manifest and a few times
   * the bytes, where a record of 900,000 bytes could otherwise become 128,000 segments of 500 bytes
   * each on the heap.
   *
   * @param manifest whose number of segments an update may not exceed
   * @throws MalformedUpdateException with {@link Reason#UNREADABLE} if the bytes are no update to
   *     such a model. The encoded values are not looked at: that is the codec's part
   */
  public static ClientUpdate decodeClientUpdate(byte[] bytes, ModelManifest manifest)
      throws MalformedUpdateException {
    int mostItems = ClientRecordRules.MAX_METRICS + manifest.segments().size();
    return decodeClientUpdate(bytes, 0, bytes == null ? 0 : bytes.length, mostItems);
  }

  /**
   * @param offset first byte of the record
   * @param length bytes of the record
   * @throws IndexOutOfBoundsException if the run does not lie in the array
   * @throws MalformedUpdateException with {@link Reason#UNREADABLE} if the bytes are no update. The
   *     encoded values are not looked at: that is the codec's part
   */
  public static ClientUpdate decodeClientUpdate(byte[] bytes, int offset, int length)
      throws MalformedUpdateException {
    return decodeClientUpdate(bytes, offset, length, Integer.MAX_VALUE);
  }

  private static ClientUpdate decodeClientUpdate(
      byte[] bytes, int offset, int length, int mostItems) throws MalformedUpdateException {
    try {
      ClientUpdate update = UPDATE.decode(bytes, offset, length, mostItems);
      ClientRecordRules.check(update);
      return update;
    } catch (UnreadableRecordException e) {
      throw new MalformedUpdateException(Reason.UNREADABLE, e.getMessage());
    }
  }

  /**
   * Encodes an announcement without the fields that were added after its baseline schema. Every
   * release gets the same bytes, so parties can agree on their hash.
   */
  public static byte[] encodeBaseline(Announcement record) {
    return ANNOUNCEMENT.encodeBaseline(record);
  }

  /** Encodes a client's report that it skips a round. */
  public static byte[] encode(ClientSkip record) {
    return SKIP.encode(record);
  }

  /**
   * Decodes a record of the updates topic if it is a skip report.
   *
   * @throws MalformedUpdateException if it has that fingerprint but is not valid
   */
  public static Optional<ClientSkip> decodeIfClientSkip(byte[] bytes)
      throws MalformedUpdateException {
    if (!SKIP.matches(bytes)) {
      return Optional.empty();
    }
    try {
      ClientSkip skip = SKIP.decode(bytes);
      ClientRecordRules.checkIdentity(skip.clientId(), skip.session());
      return Optional.of(skip);
    } catch (UnreadableRecordException e) {
      throw new MalformedUpdateException(Reason.UNREADABLE, e.getMessage());
    }
  }

  /** Encodes the part of an update that has its masked metrics. */
  @Internal
  public static byte[] encode(ClientMetrics record) {
    return METRICS.encode(record);
  }

  /**
   * Decodes the content of an envelope if it has masked metrics.
   *
   * @throws MalformedUpdateException if it has that schema but is not valid
   */
  @Internal
  public static Optional<ClientMetrics> decodeIfClientMetrics(byte[] bytes)
      throws MalformedUpdateException {
    if (!METRICS.matches(bytes)) {
      return Optional.empty();
    }
    try {
      ClientMetrics part =
          METRICS.decode(bytes, 0, bytes.length, 2 * ClientRecordRules.MAX_METRICS);
      ClientRecordRules.check(part);
      return Optional.of(part);
    } catch (UnreadableRecordException e) {
      throw new MalformedUpdateException(Reason.UNREADABLE, e.getMessage());
    }
  }

  /**
   * Decodes an update that was rejected for the range of a field, to find out whose it is. Only its
   * client id and session are checked. Metrics and segments are left out, as they may be too many.
   */
  public static Optional<ClientUpdate> decodeRejectedUpdate(byte[] bytes) {
    try {
      ClientUpdate update = UPDATE.decodeWithoutItems(bytes);
      ClientRecordRules.checkIdentity(update.clientId(), update.session());
      return Optional.of(update);
    } catch (UnreadableRecordException e) {
      return Optional.empty();
    }
  }

  /**
   * Whether bytes begin as every record does. Those that do and cannot be read may be of a newer
   * release; others are none, whoever wrote them.
   */
  public static boolean isMarked(byte[] bytes) {
    return RecordFormat.isMarked(bytes, 0, bytes == null ? 0 : bytes.length);
  }

  /**
   * @throws UnreadableRecordException if the bytes are no announcement
   */
  public static Announcement decodeAnnouncement(byte[] bytes) {
    return ANNOUNCEMENT.decode(bytes);
  }

  /**
   * @throws UnreadableRecordException if the bytes are no manifest
   */
  public static ModelManifest decodeModelManifest(byte[] bytes) {
    return MANIFEST.decode(bytes);
  }

  /**
   * @throws UnreadableRecordException if the bytes are no segment
   */
  public static ModelSegment decodeModelSegment(byte[] bytes) {
    return SEGMENT.decode(bytes);
  }

  /**
   * @throws UnreadableRecordException if the bytes are no delta
   */
  public static ModelDelta decodeModelDelta(byte[] bytes) {
    return withBlockInvertedIfPacked(DELTA.decode(bytes));
  }

  /**
   * @throws UnreadableRecordException if the bytes are no record of the control topic
   */
  public static ControlRecord decodeControlRecord(byte[] bytes) {
    return CONTROL.decode(bytes);
  }

  /**
   * @throws UnreadableRecordException if the bytes are no receipt
   */
  public static ClientReceipt decodeClientReceipt(byte[] bytes) {
    return RECEIPT.decode(bytes);
  }

  /**
   * @throws MalformedUpdateException if the bytes are something else, such as a plain update
   */
  public static Envelope decodeEnvelope(byte[] bytes) throws MalformedUpdateException {
    try {
      return ENVELOPE.decode(bytes);
    } catch (UnreadableRecordException e) {
      throw new MalformedUpdateException(
          Reason.WRONG_PROTECTION,
          "this federation accepts only sealed updates: " + e.getMessage());
    }
  }
}
