// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.protocol.Internal;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.SiteState;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/**
 * The operator's list of sites, which is also the content of {@code sites.json}. The manager's
 * thread updates it, and any thread may read it.
 */
@Internal
public final class SiteList {
  public static final String FILE = "sites.json";

  /** A site's newest report, and when it was sent. */
  public record Heard(Outbox report, Instant at, boolean runsTwice) {}

  /** A site's state in an unfinished or suspended run. */
  record Part(int id, String state, String detail) {}

  /** A run whose code or question a site has yet to approve. */
  record Request(int run, String app, String code) {}

  /** A failure, or an error after which the site has tried again. */
  record Fault(int run, String at, String message) {}

  /**
   * @param state {@code online}, {@code offline}, {@code runs twice}, {@code never connected},
   *     {@code revoked}, or {@code unknown} for an idle site that sends no heartbeat
   * @param outdated as in {@link Outbox}
   */
  public record Row(
      String name,
      String state,
      String lastSeen,
      String release,
      List<Part> runs,
      List<Request> awaitingApproval,
      Fault lastError,
      @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> outdated) {

    public Row {
      outdated = outdated == null ? List.of() : List.copyOf(outdated);
    }

    /** The same without any mention of other runs. */
    public Row within(Set<Integer> ids) {
      return new Row(
          name,
          state,
          lastSeen,
          release,
          runs.stream().filter(part -> ids.contains(part.id())).toList(),
          awaitingApproval.stream().filter(request -> ids.contains(request.run())).toList(),
          lastError != null && ids.contains(lastError.run()) ? lastError : null,
          outdated.stream()
              .filter(run -> ids.contains(Integer.valueOf(run.split("-")[0])))
              .toList());
    }

    private Row withoutTime() {
      return new Row(name, state, null, release, runs, awaitingApproval, lastError, outdated);
    }
  }

  private record Stored(List<Row> sites) {
    Stored {
      sites = List.copyOf(sites);
    }
  }

  private final Path file;
  private final Map<String, Fault> faults = new HashMap<>();

  /** The site, run and message of each error that is still being reported. */
  private Set<List<Object>> current = new HashSet<>();

  private List<Row> stored;
  private Instant storedAt = Instant.EPOCH;
  private volatile List<Row> rows;

  /** Not stored, since each heartbeat repeats them. */
  private volatile Map<String, List<Catalog.Table>> catalogs = Map.of();

  private volatile String problem = "";

  public SiteList(Path file) {
    this.file = file;
    try {
      stored = Files.exists(file) ? Documents.read(file, Stored.class).sites() : List.of();
    } catch (IOException e) {
      // The sites report nearly all of it again.
      stored = List.of();
    }
    rows = stored;
    for (Row row : rows) {
      if (row.lastError() != null) {
        faults.put(row.name(), row.lastError());
        current.add(List.of(row.name(), row.lastError().run(), row.lastError().message()));
      }
    }
  }

  public List<Row> rows() {
    return rows;
  }

  /** The sites whose table has changed since they have answered this study. */
  public List<String> outdatedAt(Run run) {
    String name = "%d-%.8s".formatted(run.id(), run.definition().uid());
    return rows.stream().filter(row -> row.outdated().contains(name)).map(Row::name).toList();
  }

  /** All that the sites publish, also those that are offline. */
  public CatalogComparison catalogs() {
    return compare(row -> true, table -> true);
  }

  /** What these sites permit to this person. */
  public CatalogComparison catalogs(String person, Predicate<String> sites) {
    return compare(row -> sites.test(row.name()), table -> table.isFor(person));
  }

  /** The same for a submission. A site that is not heard may have changed its table since. */
  public CatalogComparison currentCatalogs(String person, Collection<String> sites) {
    return compare(
        row -> problem.isEmpty() && row.state().equals("online") && sites.contains(row.name()),
        table -> table.isFor(person));
  }

  private CatalogComparison compare(Predicate<Row> sites, Predicate<Catalog.Table> tables) {
    Map<String, List<Catalog.Table>> chosen = new HashMap<>();
    for (Row row : rows) {
      if (sites.test(row) && !row.state().equals("revoked")) {
        List<Catalog.Table> all = catalogs.getOrDefault(row.name(), List.of());
        chosen.put(row.name(), all.stream().filter(tables).toList());
      }
    }
    return CatalogComparison.of(chosen);
  }

  public boolean has(String site) {
    return rows.stream().anyMatch(row -> row.name().equals(site));
  }

  public boolean hasStandingSite() {
    return rows.stream().anyMatch(row -> row.lastSeen() != null);
  }

  /** Why the list is not current; empty if it is. */
  public String problem() {
    return problem;
  }

  public void setProblem(String text) {
    problem = text;
  }

  /** A run may be gone by the next update, so call this at each of its steps. */
  public void noteErrors(List<Run> runs, Instant now) {
    Set<List<Object>> reported = new HashSet<>();
    for (Run run : runs) {
      run.status()
          .sites()
          .forEach((site, entry) -> {
            entry
                .error()
                .ifPresent(message -> {
                  List<Object> key = List.of(site, run.id(), message);
                  reported.add(key);
                  if (!current.contains(key)) {
                    faults.put(site, new Fault(run.id(), now.toString(), message));
                  }
                });
          });
    }
    current = reported;
  }

  /**
   * @param runs those that still have topics
   */
  public void update(
      List<String> enrolled, Function<String, Optional<Heard>> reports, List<Run> runs, Instant now)
      throws IOException {
    Map<String, Row> before = rows.stream().collect(Collectors.toMap(Row::name, row -> row));
    Set<String> members = new HashSet<>(enrolled);
    Set<String> names = new TreeSet<>(enrolled);
    names.addAll(before.keySet());
    List<Row> next = new ArrayList<>();
    Map<String, List<Catalog.Table>> published = new HashMap<>();
    for (String name : names) {
      Optional<Heard> heard = reports.apply(name);
      heard
          .map(each -> each.report().catalog())
          .map(Catalog::tables)
          .ifPresent(tables -> published.put(name, tables));
      Optional<Row> old = Optional.ofNullable(before.get(name));
      // A report expires with its topic's retention.
      String lastSeen =
          heard.map(each -> each.at().toString()).or(() -> old.map(Row::lastSeen)).orElse(null);
      String release =
          heard
              .map(each -> Objects.requireNonNullElse(each.report().release(), "0.3"))
              .or(() -> old.map(Row::release))
              .orElse(null);
      List<Run> own = runs.stream().filter(run -> takesPart(name, run)).toList();
      next.add(
          new Row(
              name,
              !members.contains(name)
                  ? "revoked"
                  : heard
                      .map(each -> stateOf(each, now))
                      .orElse(lastSeen == null ? "never connected" : "offline"),
              lastSeen,
              release,
              own.stream().map(run -> partOf(name, run)).toList(),
              own.stream()
                  .filter(run -> run.status().sites().get(name).awaitsApproval())
                  .map(
                      run -> new Request(run.id(), run.definition().app(), run.definition().code()))
                  .toList(),
              faults.get(name),
              heard
                  .map(each -> each.report().outdated())
                  .or(() -> old.map(Row::outdated))
                  .orElse(null)));
    }
    catalogs = published;
    rows = List.copyOf(next);
    store(now);
    problem = "";
  }

  private static boolean takesPart(String site, Run run) {
    return (!run.status().hasEnded() || run.status().isSuspended())
        && run.status().sites().containsKey(site)
        && !run.status().leftOut().contains(site);
  }

  private static Part partOf(String site, Run run) {
    SiteState entry = run.status().sites().get(site);
    return new Part(run.id(), entry.state(), entry.detail());
  }

  private static String stateOf(Heard heard, Instant now) {
    if (Duration.between(heard.at(), now).compareTo(Mailboxes.SILENCE) < 0) {
      return heard.runsTwice() ? "runs twice" : "online";
    }
    boolean wouldRepeat = heard.report().heartbeatSeconds() > 0 || !heard.report().runs().isEmpty();
    return wouldRepeat ? "offline" : "unknown";
  }

  /** Each write is synced, so heartbeats alone cause only one in their period. */
  private void store(Instant now) throws IOException {
    boolean isDue = Duration.between(storedAt, now).abs().compareTo(Outbox.HEARTBEAT) > 0;
    if (isDue ? !rows.equals(stored) : !withoutTimes(rows).equals(withoutTimes(stored))) {
      Documents.write(file, new Stored(rows));
      stored = rows;
      storedAt = now;
    }
  }

  private static List<Row> withoutTimes(List<Row> rows) {
    return rows.stream().map(Row::withoutTime).toList();
  }
}
