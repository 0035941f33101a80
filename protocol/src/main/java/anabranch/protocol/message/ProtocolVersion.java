// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import java.util.regex.Pattern;

/** The one number by which members state what they implement. See {@code docs/protocol.md}. */
@Internal
public final class ProtocolVersion {
  /** Plain rounds, as in the first example of the specification. */
  public static final int PLAIN = 0;

  public static final int RELEASE_0_5 = 5;
  public static final int CURRENT = 7;

  /** Release 0.5 states no number, and only it lists this feature. */
  private static final Pattern AGENT_OF_0_5 = Pattern.compile(" features=.*\\blr2\\b");

  private ProtocolVersion() {}

  public static int of(ClientCheckIn checkIn) {
    return checkIn.protocol() > PLAIN
        ? Math.min(checkIn.protocol(), Byte.MAX_VALUE)
        : AGENT_OF_0_5.matcher(checkIn.agent()).find() ? RELEASE_0_5 : PLAIN;
  }
}
