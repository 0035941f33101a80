// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.Collection;
import java.util.List;
import java.util.TreeSet;
import java.util.stream.Stream;

/**
 * The sites whose data have gone into the statistics and the model that a run was given, through
 * any number of runs. It is stored with the run, so it outlasts those.
 *
 * @param incomplete whether one of those runs was gone before its sites could be recorded
 */
@Internal
public record Lineage(
    List<String> sites, @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean incomplete) {
  public static final Lineage NONE = new Lineage(List.of(), false);
  public static final Lineage UNKNOWN = new Lineage(List.of(), true);

  public Lineage {
    sites = List.copyOf(new TreeSet<>(sites));
  }

  static Lineage of(Collection<String> sites) {
    return new Lineage(List.copyOf(sites), false);
  }

  public Lineage plus(Lineage other) {
    return new Lineage(
        Stream.concat(sites.stream(), other.sites.stream()).toList(),
        incomplete || other.incomplete);
  }
}
