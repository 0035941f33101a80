// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.protocol.Internal;
import java.text.Normalizer;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;

/** The catalogs of some sites side by side, for the dashboard, the commands and submissions. */
@Internal
public record CatalogComparison(List<Site> sites, List<Row> columns) {
  /** A column with value labels fits numbers and text. */
  private static final String LABELED = "labeled";

  /**
   * @param datasets empty for a site without a catalog
   * @param incomplete the datasets in which it permits columns that it has not listed
   */
  public record Site(String name, List<String> datasets, List<String> incomplete) {}

  /** One column at one site. */
  public record Cell(String type, String unit, List<String> categories, boolean ignoresCase) {}

  /**
   * @param sites those that offer the column
   * @param missingAt those whose catalog shows that they do not
   * @param mismatches any of {@code missing}, {@code type}, {@code unit} and {@code categories}
   */
  public record Row(
      String dataset,
      String column,
      Map<String, Cell> sites,
      List<String> missingAt,
      List<String> mismatches) {}

  private record Key(String dataset, String column) {
    Key caseless() {
      return new Key(dataset, column.toLowerCase(Locale.ROOT));
    }
  }

  /**
   * @param catalogs the tables that the reader may see, by site
   */
  static CatalogComparison of(Map<String, List<Catalog.Table>> catalogs) {
    List<Site> sites = new ArrayList<>();
    Map<Key, Map<String, Cell>> cells = new LinkedHashMap<>();
    Map<Key, Map<String, Cell>> inAnyCase = new HashMap<>();
    new TreeMap<>(catalogs)
        .forEach((site, tables) -> {
          sites.add(
              new Site(
                  site,
                  datasetsOf(tables),
                  datasetsOf(tables.stream().filter(table -> !table.isComplete()).toList())));
          for (Catalog.Table table : tables) {
            for (Catalog.Column column : table.columns()) {
              Key key = new Key(table.dataset(), column.name());
              Cell cell =
                  new Cell(column.type(), column.unit(), column.categories(), table.ignoresCase());
              cells
                  .computeIfAbsent(key, any -> new TreeMap<>())
                  .merge(site, cell, (first, next) -> first.ignoresCase() ? first : next);
              if (table.ignoresCase()) {
                inAnyCase.computeIfAbsent(key.caseless(), any -> new HashMap<>()).put(site, cell);
              }
            }
          }
        });
    List<Row> rows = new ArrayList<>();
    cells.forEach((key, own) -> {
      inAnyCase.getOrDefault(key.caseless(), Map.of()).forEach(own::putIfAbsent);
      rows.add(rowOf(key, own, sites));
    });
    rows.sort((first, second) -> first.dataset().compareTo(second.dataset()));
    return new CatalogComparison(sites, rows);
  }

  private static List<String> datasetsOf(List<Catalog.Table> tables) {
    return tables.stream().map(Catalog.Table::dataset).distinct().toList();
  }

  private static Row rowOf(Key key, Map<String, Cell> cells, List<Site> sites) {
    List<String> missingAt =
        sites.stream()
            .filter(site -> !site.datasets().isEmpty() && !cells.containsKey(site.name()))
            .filter(site -> !site.incomplete().contains(key.dataset()))
            .map(Site::name)
            .toList();
    List<Cell> unlabeled =
        cells.values().stream().filter(cell -> !cell.type().equals(LABELED)).toList();
    Set<String> mismatches = new LinkedHashSet<>();
    if (!missingAt.isEmpty()) {
      mismatches.add("missing");
    }
    if (differ(unlabeled, Cell::type)) {
      mismatches.add("type");
    }
    if (differ(cells.values(), cell -> spelling(cell.unit()))) {
      mismatches.add("unit");
    }
    if (differ(
        cells.values(),
        cell -> cell.categories().stream().sorted().collect(Collectors.joining("\n")))) {
      mismatches.add("categories");
    }
    return new Row(key.dataset(), key.column(), cells, missingAt, List.copyOf(mismatches));
  }

  /** What a site does not state differs from nothing. */
  private static boolean differ(Collection<Cell> cells, Function<Cell, String> stated) {
    return cells.stream().map(stated).filter(text -> !text.isEmpty()).distinct().count() > 1;
  }

  /** People write mg/dL for mg/dl, umol for µmol, and m2 for m². */
  private static String spelling(String unit) {
    return Normalizer.normalize(unit, Normalizer.Form.NFKC)
        .toLowerCase(Locale.ROOT)
        .replace('μ', 'u')
        .replaceAll("[\\s^]", "");
  }
}
