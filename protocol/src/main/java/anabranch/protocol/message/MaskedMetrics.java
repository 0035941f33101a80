// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import java.util.List;
import java.util.Optional;

/**
 * What a site sends in place of its metrics, or an unmasking server's shares of their masks.
 *
 * @param table between sites, the masked words of all metrics; otherwise empty
 */
@Internal
public record MaskedMetrics(List<MaskedMetric> entries, Bytes table) {

  public static final MaskedMetrics NONE = new MaskedMetrics(List.of(), Bytes.EMPTY);

  public MaskedMetrics {
    entries = List.copyOf(entries);
  }

  public Optional<MaskedMetric> find(String name) {
    return entries.stream().filter(entry -> entry.name().equals(name)).findFirst();
  }
}
