// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.protocol.Internal;
import anabranch.server.runs.store.SiteState;
import java.util.List;
import java.util.Objects;

/**
 * The columns that a site permits. Its content is untrusted.
 *
 * @param id changes with the content
 * @param tables null in a report that only confirms the catalog with this id
 */
@Internal
public record Catalog(String id, List<Table> tables) {
  /** More than fit into the 32 KiB that a site sends. */
  private static final int MAX_ENTRIES = 10_000;

  /**
   * What some people may use of one dataset.
   *
   * @param researchers null for everybody
   * @param isComplete false if the site permits columns that it has not listed
   * @param ignoresCase whether a question may spell the columns in another case
   */
  public record Table(
      String dataset,
      List<String> researchers,
      List<Column> columns,
      boolean isComplete,
      boolean ignoresCase) {
    public Table {
      Objects.requireNonNull(dataset, "dataset");
      researchers = researchers == null ? null : List.copyOf(researchers);
      columns = List.copyOf(columns);
    }

    boolean isFor(String person) {
      return researchers == null || researchers.contains(person);
    }
  }

  /** The type, the unit and the categories are empty if the site does not state them. */
  public record Column(String name, String type, String unit, List<String> categories) {
    public Column {
      Objects.requireNonNull(name, "name");
      type = SiteState.printable(type);
      unit = SiteState.printable(unit);
      categories =
          categories == null ? List.of() : categories.stream().map(SiteState::printable).toList();
    }
  }

  public Catalog {
    tables = tables == null || entriesOf(tables) > MAX_ENTRIES ? null : List.copyOf(tables);
  }

  private static int entriesOf(List<Table> tables) {
    return tables.size()
        + tables.stream()
            .flatMap(table -> table.columns().stream())
            .mapToInt(column -> 1 + column.categories().size())
            .sum();
  }

  /** The earlier catalog if this one only confirms it. */
  Catalog after(Catalog earlier) {
    return tables == null && earlier != null && Objects.equals(id, earlier.id) ? earlier : this;
  }
}
