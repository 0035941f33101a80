// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.testbed.LinkEmulator;
import java.math.BigDecimal;

/** Names the sites' link in a benchmark's output, so that a saved result says what it measured. */
final class LinkLabel {

  private LinkLabel() {}

  static String of(LinkEmulator.Conditions link) {
    String bandwidth =
        link.bandwidth().isUnlimited()
            ? "unlimited bandwidth"
            : BigDecimal.valueOf(link.bandwidth().bitsPerSecond(), 6)
                    .stripTrailingZeros()
                    .toPlainString()
                + " Mbit/s";
    return "%s, %d ms round trip".formatted(bandwidth, link.roundTrip().toMillis());
  }
}
