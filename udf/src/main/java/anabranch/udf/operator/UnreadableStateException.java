// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

/**
 * A checkpoint or savepoint is damaged, or a newer release wrote it. The message has the remedy.
 */
public final class UnreadableStateException extends IllegalStateException {

  private static final long serialVersionUID = 1L;

  private static final String OTHER_STATE =
      "restore it from a backup, start from another checkpoint or savepoint, or start without"
          + " state";

  private UnreadableStateException(String message, Throwable cause) {
    super(message, cause);
  }

  /**
   * @param detail which part has which format
   */
  public static UnreadableStateException newer(String detail, Throwable cause) {
    return new UnreadableStateException(
        ("the checkpoint or savepoint was written by a newer release (%s). It has not been changed."
                + " Use that release. If no newer release has run, it is damaged: %s")
            .formatted(detail, OTHER_STATE),
        cause);
  }

  /** The state is of release 7e029bc, which has to be converted. */
  static UnreadableStateException needsMigration(Throwable cause) {
    return new UnreadableStateException(
        "the checkpoint or savepoint was written by the preview release (7e029bc). It has not been changed."
            + " Convert it with 'anabranch migrate federation --savepoint', and start from the"
            + " result. See docs/migrating.md",
        cause);
  }

  /**
   * @param detail what is wrong with which part
   */
  public static UnreadableStateException damaged(String detail, Throwable cause) {
    return new UnreadableStateException(
        ("the checkpoint or savepoint is damaged or incomplete (%s). It has not been changed. To"
                + " continue, %s")
            .formatted(detail, OTHER_STATE),
        cause);
  }
}
