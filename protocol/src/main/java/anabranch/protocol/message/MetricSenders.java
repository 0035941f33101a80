// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import java.util.List;

/**
 * A metric whose sum the unmasking servers are asked to unmask.
 *
 * @param updates that have it, as ascending positions in {@link Announcement#opening}
 */
@Internal
public record MetricSenders(String name, List<Integer> updates) {

  public MetricSenders {
    updates = List.copyOf(updates);
  }
}
