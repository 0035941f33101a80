// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import anabranch.server.runs.sites.CatalogComparison.Row;
import anabranch.server.runs.store.Documents;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class CatalogTest {
  private static final Path STORED = Path.of("../../python/tests/fixtures/catalog-1/catalog.json");
  private static final Instant START = Instant.parse("2027-01-01T00:00:00Z");

  @TempDir Path folder;

  private final Map<String, Outbox> reports = new HashMap<>();

  private void hear(String site, String catalog) throws IOException {
    String text = "{'format': 1, 'heartbeatSeconds': 20, 'catalog': %s}".formatted(catalog);
    Outbox report = Documents.decode(site, text.replace('\'', '"').getBytes(UTF_8), Outbox.class);
    reports.put(site, report.after(reports.getOrDefault(site, Outbox.EMPTY)));
  }

  private void hear(String site, String keys, String... columns) throws IOException {
    hear(
        site,
        "{'id': 'a', 'tables': [{'dataset': 'train', %s, 'columns': [{%s}]}]}"
            .formatted(keys, String.join("}, {", columns)));
  }

  private SiteList listAfter(int seconds) throws IOException {
    SiteList list = new SiteList(folder.resolve(SiteList.FILE));
    list.update(
        List.copyOf(reports.keySet()),
        site -> Optional.of(new SiteList.Heard(reports.get(site), START, false)),
        List.of(),
        START.plusSeconds(seconds));
    return list;
  }

  @Test
  void onlyWhatTwoSitesStateDifferentlyIsAMismatch() throws IOException {
    hear(
        "east",
        "'isComplete': true",
        "'name': 'age', 'type': 'number'",
        "'name': 'bilirubin', 'unit': 'µmol/l'",
        "'name': 'creatinine', 'unit': 'mg/dl'",
        "'name': 'sex', 'type': 'text', 'categories': ['F', 'M']",
        "'name': 'ward', 'type': 'text', 'categories': ['a', 'b']",
        "'name': 'lactate'");
    hear(
        "west",
        "'isComplete': true, 'ignoresCase': true",
        "'name': 'AGE', 'unit': 'years'",
        "'name': 'bilirubin', 'unit': 'umol / L'",
        "'name': 'creatinine', 'unit': 'µmol/l'",
        "'name': 'sex', 'type': 'number', 'categories': ['1', '2']",
        "'name': 'ward', 'type': 'labeled', 'categories': ['b', 'a']");
    hear("wide", "'isComplete': false", "'name': 'age'");
    hear("older", "null");

    assertThat(listAfter(1).catalogs().columns())
        .extracting(Row::column, Row::mismatches, Row::missingAt)
        .containsExactly(
            tuple("age", List.of(), List.of()),
            tuple("bilirubin", List.of(), List.of()),
            tuple("creatinine", List.of("unit"), List.of()),
            tuple("sex", List.of("type", "categories"), List.of()),
            tuple("ward", List.of(), List.of()),
            tuple("lactate", List.of("missing"), List.of("west")),
            tuple("AGE", List.of("missing"), List.of("east")));
  }

  @Test
  void researcherSeesOnlyTheirOwnColumnsAndSites() throws IOException {
    hear("east", Files.readString(STORED));
    hear("west", "'isComplete': true", "'name': 'weight'");
    SiteList list = listAfter(1);

    assertThat(list.catalogs().columns())
        .extracting(Row::column)
        .containsExactly("age", "sex", "creatinine", "weight");
    assertThat(Documents.encode(list.catalogs("alice", "east"::equals)))
        .contains("\"age\"", "\"sex\"")
        .doesNotContain("creatinine", "bob", "west", "weight");
    assertThat(list.catalogs("viewer", site -> true).columns())
        .extracting(Row::column)
        .containsExactly("weight");
  }

  @Test
  void submissionIsCheckedOnlyAgainstACatalogThatItsSiteStillConfirms() throws IOException {
    List<String> east = List.of("east");
    hear("east", "'isComplete': true", "'name': 'age'");
    hear("east", "{'id': 'a'}");
    assertThat(listAfter(1).currentCatalogs("alice", east).columns()).hasSize(1);
    assertThat(listAfter(1).currentCatalogs("alice", List.of("west")).columns()).isEmpty();
    assertThat(listAfter(90).currentCatalogs("alice", east).sites()).isEmpty();
    assertThat(listAfter(90).catalogs().columns()).hasSize(1);

    hear("east", "{'id': 'b'}");
    assertThat(listAfter(1).currentCatalogs("alice", east).sites().get(0).datasets()).isEmpty();
  }
}
