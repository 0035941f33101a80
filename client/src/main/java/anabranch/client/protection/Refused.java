// SPDX-License-Identifier: Apache-2.0
package anabranch.client.protection;

import java.util.Locale;

/** What a plan asks for would tell more than is allowed; nothing has been sent. */
public final class Refused extends RuntimeException {

  private static final long serialVersionUID = 1;

  private Refused(String message) {
    super(message);
  }

  /** The update cannot be encoded as the plan asks. */
  static Refused because(IllegalArgumentException cause) {
    Refused refused = new Refused(cause.getMessage());
    refused.initCause(cause);
    return refused;
  }

  static void unless(boolean allowed, String reason, Object... arguments) {
    if (!allowed) {
      throw new Refused(String.format(Locale.ROOT, reason, arguments));
    }
  }
}
