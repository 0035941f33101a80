// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.avro;

/**
 * Bytes that are no record of a known schema; the message says what was found and at which byte of
 * the record. It carries no stack trace: garbage must stay cheap.
 */
public final class UnreadableRecordException extends IllegalArgumentException {

  private static final long serialVersionUID = 1L;

  private final boolean incompatible;

  public UnreadableRecordException(String message) {
    this(message, false);
  }

  private UnreadableRecordException(String message, boolean incompatible) {
    super(message);
    this.incompatible = incompatible;
  }

  static UnreadableRecordException legacy() {
    return new UnreadableRecordException(LegacyFingerprints.ADVICE, true);
  }

  static UnreadableRecordException incompatible(String problem) {
    return new UnreadableRecordException(
        problem
            + ". It was probably written by another release: upgrade Anabranch where the record is"
            + " read, or turn off the new feature where it is written",
        true);
  }

  /**
   * Whether the record's schema is unknown or cannot be resolved. Unlike damage to a single record,
   * this lasts until the reader or the writer changes, so retrying does not help.
   */
  public boolean isIncompatible() {
    return incompatible;
  }

  /** The same problem, with the record's location in front of the message. */
  public UnreadableRecordException at(String topic, int partition, long offset) {
    return new UnreadableRecordException(
        "%s, partition %d, offset %d: %s".formatted(topic, partition, offset, getMessage()),
        incompatible);
  }

  @Override
  public synchronized Throwable fillInStackTrace() {
    return this;
  }
}
