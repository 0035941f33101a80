// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.SiteState;
import anabranch.server.runs.store.SiteState.Kind;
import java.util.ArrayList;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;

/** What the states of a run's sites mean for the run. */
record Attendance(Run run) {
  private static final int MAX_NAMES = 5;

  /** The sites that take part as soon as they have a slot. */
  List<String> willing() {
    return run.sitesIn(Kind.READY, Kind.RUNNING, Kind.FINISHED);
  }

  /** Empty if enough sites are willing. */
  Reason awaited() {
    List<String> absent = new ArrayList<>(run.current().sites());
    absent.removeAll(willing());
    if (absent.size() <= spare()) {
      return Reason.NONE;
    }
    String text = "waiting for " + describe(absent, sites());
    return sites().containsValue(SiteState.RUNS_TWICE)
        ? new Reason(
            Reason.Code.SITE_RUNS_TWICE,
            text,
            "ask that site to stop one of its two copies, and the run continues by itself")
        : new Reason(
            Reason.Code.AWAITING_SITES,
            text,
            Optional.ofNullable(ifRevoked()).orElseGet(() -> joined(ifUnconsented(), ifAbsent())));
  }

  /** Empty unless so many sites have failed, refused or been revoked that waiting cannot help. */
  Reason loss() {
    List<String> lost = run.sitesIn(Kind.FAILED, Kind.REFUSED, Kind.REVOKED);
    if (lost.size() <= spare()) {
      return Reason.NONE;
    }
    List<String> refusing = run.sitesIn(Kind.REFUSED);
    if (refusing.size() <= spare()) {
      return new Reason(
          Reason.Code.SITES_LOST,
          "it cannot continue without " + describe(lost, sites()),
          Optional.ofNullable(ifRevoked()).orElseGet(() -> afterFailure(lost)));
    }
    String remedies =
        refusing.stream()
            .limit(MAX_NAMES)
            .map(site ->
                Objects.requireNonNullElse(
                    sites().get(site).remedy(), "change the run, or ask the site to permit it"))
            .distinct()
            .collect(Collectors.joining("; "));
    return new Reason(
        Reason.Code.REFUSED,
        "refused by " + list(refusing, site -> sites().get(site).cause()),
        remedies);
  }

  /** Null if no site has yet to consent. */
  private String ifUnconsented() {
    List<String> asked =
        run.sitesIn(Kind.WAITING).stream()
            .filter(site -> sites().get(site).awaitsConsent())
            .toList();
    return asked.isEmpty()
        ? null
        : "ask the administrator of %s to read 'anabranch site review' and approve the run"
            .formatted(list(asked, site -> ""));
  }

  /** Null if every site is online. */
  private String ifAbsent() {
    List<String> absent =
        run.current().sites().stream()
            .filter(site -> sites().containsKey(site) && sites().get(site).isAbsent())
            .toList();
    if (absent.isEmpty()) {
      return null;
    }
    String start =
        "ask %s to start 'anabranch site' or to check its connection, and the run continues by itself"
            .formatted(list(absent, site -> ""));
    return canContinueWithout(absent) && absent.size() <= MAX_NAMES
        ? "%s, or go on with 'anabranch run resume %d --without %s'"
            .formatted(start, run.id(), String.join(",", absent))
        : start;
  }

  /**
   * The first failure can suspend the run before the other sites report the same one, so a single
   * failure may be the submitter's too.
   */
  private String afterFailure(List<String> lost) {
    String check =
        "the submitter should check "
            + (run.trains() ? "the app and its settings" : "the question, such as its names");
    boolean isAlike =
        lost.size() > 1
            && lost.containsAll(run.current().sites())
            && lost.stream().map(site -> sites().get(site).detail()).distinct().count() == 1;
    return isAlike
        ? "all sites have the same error, so %s, and submit the run again".formatted(check)
        : "%s; if there is no mistake, ask %s to correct the error"
            .formatted(check, list(lost, site -> ""));
  }

  /** Null if no site is revoked. Resuming alone would only wait for them. */
  private String ifRevoked() {
    List<String> revoked = run.sitesIn(Kind.REVOKED);
    if (revoked.isEmpty()) {
      return null;
    }
    return canContinueWithout(revoked)
        ? "add '--without %s' to 'anabranch run resume %d', or submit another run"
            .formatted(String.join(",", revoked), run.id())
        : "submit another run without " + String.join(", ", revoked);
  }

  /** Once a sum has begun, a second one without a site could reveal that site's values. */
  private boolean canContinueWithout(List<String> absent) {
    RunDefinition current = run.current();
    return current.sites().size() - absent.size() >= current.fewestSites()
        && (run.trains() || run.status().startedAt() == null);
  }

  private static String joined(String first, String second) {
    return first == null ? second : second == null ? first : first + "; " + second;
  }

  private Map<String, SiteState> sites() {
    return run.status().sites();
  }

  private int spare() {
    RunDefinition current = run.current();
    return current.sites().size() - current.neededSites();
  }

  static String describe(Collection<String> sites, Map<String, SiteState> states) {
    return list(sites, site -> String.valueOf(states.get(site)));
  }

  /** Sites with the same note share it. */
  private static String list(Collection<String> sites, Function<String, String> note) {
    Map<String, List<String>> alike =
        sites.stream()
            .limit(MAX_NAMES)
            .collect(Collectors.groupingBy(note, LinkedHashMap::new, Collectors.toList()));
    return alike.entrySet().stream()
            .map(each ->
                String.join(", ", each.getValue())
                    + (each.getKey().isEmpty() ? "" : " (" + each.getKey() + ")"))
            .collect(Collectors.joining(", "))
        + (sites.size() > MAX_NAMES ? " and " + (sites.size() - MAX_NAMES) + " more" : "");
  }
}
