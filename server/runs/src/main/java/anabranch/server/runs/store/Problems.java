// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import anabranch.server.flink.RootCause;
import java.util.Objects;

/** Raises errors for users, and describes those of others. */
@Internal
public final class Problems {
  private Problems() {}

  /**
   * @throws IllegalArgumentException with the formatted message, unless the condition holds
   */
  public static void require(boolean condition, String message, Object... values) {
    if (!condition) {
      throw new IllegalArgumentException(message.formatted(values));
    }
  }

  /** A text that may be stored and shown. */
  public static String message(Throwable problem) {
    return FlinkStatus.withoutSecrets(
        RootCause.isHiddenBy(problem)
            ? RootCause.describe(problem)
            : Objects.requireNonNullElse(problem.getMessage(), problem.toString()));
  }
}
