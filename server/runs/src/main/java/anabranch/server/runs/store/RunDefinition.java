// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import anabranch.protocol.message.Protection;
import anabranch.protocol.model.Digest;
import anabranch.protocol.privacy.Masks;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * What is fixed when a run is submitted: the content of {@code run.json}.
 *
 * @param uid random; it tells runs apart if a restored backup repeats an id
 * @param input the SHA-256 of the data that the sites get with the run, or null
 * @param code the SHA-256 of the app's archive
 * @param openers the unmasking servers of a masked run, unless its sites mask among themselves
 * @param settings the keys that the run sets or has inherited
 * @param effective every key with its value, without secrets
 * @param origin null for a run of release 0.3
 * @param lineage null unless it {@link #hasSources}. Releases 0.3 and 0.4 have stored none
 * @param sharesJob whether it uses the shared job of its sites, and so has no rounds and no model
 */
@Internal
public record RunDefinition(
    int id,
    String uid,
    String federation,
    String task,
    String input,
    String app,
    String code,
    List<String> signatures,
    List<String> sites,
    List<String> openers,
    Map<String, String> settings,
    Map<String, String> effective,
    String from,
    String submittedAt,
    @JsonInclude(JsonInclude.Include.NON_NULL) Origin origin,
    @JsonInclude(JsonInclude.Include.NON_NULL) Lineage lineage,
    @JsonInclude(JsonInclude.Include.NON_DEFAULT) boolean sharesJob) {

  /**
   * @param upload the id that a researcher's command has chosen, or null for the operator's run
   * @param statistics the run whose result the app gets, or null
   * @param encoding what {@code encoding.preset: auto} has chosen and why, or null
   */
  @JsonInclude(JsonInclude.Include.NON_NULL)
  public record Origin(String submitter, String upload, Integer statistics, String encoding) {
    public Origin(String submitter, String upload, Integer statistics) {
      this(submitter, upload, statistics, null);
    }
  }

  public static final String TRAINING = "training";
  public static final String STATISTICS = "statistics";
  public static final String EVALUATION = "evaluation";

  public static final String ANALYSIS = "analysis";

  /** The keys that count sites. */
  public static final List<String> SITE_COUNTS =
      List.of("cohort.size", "cohort.min-available", "round.quorum");

  public static final String SCHEME = "protection.scheme";

  private static final String LOST_ROUNDS = "noise.lost-rounds";
  private static final long MAX_LOST_ROUNDS = 1_000_000;
  private static final String EXTRA = "training.extra.";

  public RunDefinition {
    task = Objects.requireNonNullElse(task, TRAINING);
    signatures = List.copyOf(signatures);
    sites = List.copyOf(sites);
    openers = List.copyOf(openers);
    settings = Map.copyOf(settings);
    effective = Map.copyOf(effective);
  }

  public String submitter() {
    return origin == null ? Researcher.OPERATOR : origin.submitter();
  }

  public boolean hasApp() {
    return !code.equals(Digest.ofContent(new byte[0], 0, 0).toHex());
  }

  /** The server never runs an app's code, so it cannot decode such a result. */
  public boolean needsAppToDecode() {
    return task.equals(ANALYSIS) && hasApp();
  }

  /** Whether its sites say when it ends, and whether it has a result. Others have a round limit. */
  public boolean runsProgramOfSums() {
    return !task.equals(TRAINING) && effective.getOrDefault("round.limit", "0").equals("0");
  }

  /** Otherwise only the app's code says what the run computes. */
  public boolean asksInInput() {
    return !task.equals(TRAINING) && !(task.equals(EVALUATION) && hasApp());
  }

  /** The run whose weights or fitted model it was given. An app may also evaluate a file. */
  public Optional<Integer> modelRun() {
    return Optional.ofNullable(from)
        .filter(label -> label.matches(hasApp() ? "\\d{1,9}:\\w+" : "\\d{1,9}"))
        .map(label -> Integer.valueOf(label.split(":")[0]));
  }

  /** Whether its input is the result of a statistics run. */
  public boolean hasStatistics() {
    return input != null && (task.equals(TRAINING) || task.equals(EVALUATION) && hasApp());
  }

  /** Empty also if release 0.3 has submitted it. */
  public Optional<Integer> statisticsRun() {
    return Optional.ofNullable(origin).map(Origin::statistics);
  }

  public boolean hasSources() {
    return modelRun().isPresent() || hasStatistics();
  }

  /** Its own sites, and those of its sources. */
  public Lineage allSites() {
    return Lineage.of(sites)
        .plus(Objects.requireNonNullElse(lineage, hasSources() ? Lineage.UNKNOWN : Lineage.NONE));
  }

  public RunDefinition with(Lineage traced) {
    return copy(sites, settings, effective, traced);
  }

  /** For the audit record. */
  public String summary() {
    return "%s, %s, %sat %s"
        .formatted(task, app, hasApp() ? "code " + code + ", " : "", String.join(", ", sites));
  }

  public boolean masksBetweenSites() {
    return Protection.Scheme.BETWEEN_SITES.keyword().equals(effective.get(SCHEME));
  }

  public boolean hasMasks() {
    return !openers.isEmpty() || masksBetweenSites();
  }

  /** The operator cannot leave out so many sites that fewer remain. */
  public int fewestSites() {
    return hasMasks() ? Masks.FEWEST_CONTRIBUTORS : 1;
  }

  public List<String> members() {
    return Stream.concat(sites.stream(), openers.stream()).toList();
  }

  /** The sites without which no round opens. */
  public int neededSites() {
    return Integer.parseInt(effective.get("cohort.min-available"));
  }

  /** Rounds then wait for no more sites than are left. */
  public RunDefinition without(Collection<String> absent) {
    if (absent.isEmpty()) {
      return this;
    }
    List<String> left = sites.stream().filter(site -> !absent.contains(site)).toList();
    Map<String, String> own = new HashMap<>(settings);
    Map<String, String> all = new HashMap<>(effective);
    for (String key : SITE_COUNTS) {
      all.put(key, Integer.toString(Math.min(left.size(), Integer.parseInt(all.get(key)))));
      own.put(key, all.get(key));
    }
    return copy(left, own, all, lineage);
  }

  /** Its job then adds these rounds to every site's privacy account. */
  RunDefinition charging(long lostRounds) {
    if (lostRounds == 0) {
      return this;
    }
    Map<String, String> own = new HashMap<>(settings);
    long stated = Long.parseLong(effective.getOrDefault(LOST_ROUNDS, "0"));
    own.put(LOST_ROUNDS, Long.toString(Math.min(stated + lostRounds, MAX_LOST_ROUNDS)));
    return copy(sites, own, effective, lineage);
  }

  private RunDefinition copy(
      List<String> left, Map<String, String> own, Map<String, String> all, Lineage traced) {
    return new RunDefinition(
        id,
        uid,
        federation,
        task,
        input,
        app,
        code,
        signatures,
        left,
        openers,
        own,
        all,
        from,
        submittedAt,
        origin,
        traced,
        sharesJob);
  }

  /** The app's own settings. */
  public Map<String, String> extra() {
    return extraOf(settings);
  }

  public static Map<String, String> extraOf(Map<String, String> settings) {
    return settings.keySet().stream()
        .filter(key -> key.startsWith(EXTRA))
        .collect(Collectors.toMap(key -> key.substring(EXTRA.length()), settings::get));
  }
}
