// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import static anabranch.server.runs.store.Problems.require;

import anabranch.client.invitation.LocalLogin;
import anabranch.client.topic.KafkaConnection;
import anabranch.job.config.AutoEncoding;
import anabranch.job.config.ConfigException;
import anabranch.job.config.ConfigWarnings;
import anabranch.job.config.FederationConfig;
import anabranch.kafka.security.Role;
import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.message.Openers;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.ProtocolVersion;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelOutline;
import anabranch.protocol.privacy.KeyStream;
import anabranch.protocol.privacy.Masks;
import anabranch.server.runs.host.RunNames;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.sites.Membership;
import anabranch.server.runs.sites.Outbox;
import anabranch.server.runs.sites.RunTopics;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.OutdatedException;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.Submission;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Checks a submission, and defines its run. This may wait for the brokers and for files.
 *
 * @param reports the newest of each member
 * @param researcher who submits it; null for the operator
 */
@Internal
public record RunAdmission(
    RunStore store,
    RunSettings settings,
    RunTopics topics,
    Function<String, Outbox> reports,
    Researcher researcher) {
  // With the limit on unfinished runs, these keep a member's inbox within one Kafka record.
  public static final int MAX_ARCHIVE_BYTES = 800 << 10;
  private static final int MAX_OFFER_BYTES = 3_000;
  private static final int MAX_SITES = 500;
  private static final int MAX_SUMMED_SITES = 256;

  private static final List<String> TASKS =
      List.of(
          RunDefinition.TRAINING,
          RunDefinition.STATISTICS,
          RunDefinition.EVALUATION,
          RunDefinition.ANALYSIS);

  /**
   * @param config from which its topics are created
   */
  public record Admitted(RunDefinition run, FederationConfig config, List<String> warnings) {}

  /**
   * A submission that has passed the checks.
   *
   * @param encoding what {@code encoding.preset: auto} has chosen and why, or null
   */
  public record Draft(
      List<String> sites,
      List<String> openers,
      Map<String, String> settings,
      FederationConfig config,
      List<String> warnings,
      String encoding) {
    public Map<String, String> effective() {
      Map<String, String> effective = new TreeMap<>(config.publicSettings());
      effective.remove("federation");
      if (config.privacy().kind() != Protection.Kind.MASKED) {
        // Its default would make the run look protected.
        effective.remove(RunDefinition.SCHEME);
      }
      return effective;
    }

    /** What the submitter needs to build the initial model. */
    public Map<String, Object> summary() {
      return Map.of("sites", sites, "settings", settings, "effective", effective());
    }
  }

  /**
   * @throws IllegalArgumentException if the submission is refused
   */
  Draft check(Submission request) throws ConfigException, IOException {
    require(
        TASKS.contains(String.valueOf(request.task())),
        "the server needs a newer release for this kind of run");
    request.requireCurrent();
    require(
        request.archive() != null
            && request.app() != null
            && request.signatures() != null
            && request.settings() != null,
        "the submission is incomplete");
    require(
        settings.server().signed(),
        "runs need enrolled sites: set 'auth: signed' in the server's configuration, and restart it");
    require(
        request.archive().length <= MAX_ARCHIVE_BYTES,
        "the app is larger than %d KiB",
        MAX_ARCHIVE_BYTES >> 10);
    require(
        request.input() == null || request.input().length <= MAX_ARCHIVE_BYTES,
        "the run's columns or statistics take more than %d KiB: use fewer columns or bins",
        MAX_ARCHIVE_BYTES >> 10);
    if (researcher != null) {
      settings.requireNoHiddenParameters(request.settings());
    }
    List<String> sites = sites(request);
    boolean trains = request.task().equals(RunDefinition.TRAINING);
    require(
        !request.sharesJob() || sites.size() <= MAX_SUMMED_SITES,
        "exact totals are limited to %d sites: choose some",
        MAX_SUMMED_SITES);
    RunProtection protection =
        RunProtection.choose(
            settings, request.settings(), sites.size(), trains, topics.membership().openers());
    Map<String, String> given = protection.settings();
    List<String> openers =
        RunSettings.protection(given) == Protection.Kind.MASKED ? openers(sites, given) : List.of();
    Map<String, String> resolved =
        RunPatience.ofRounds(given, settings.validate(given, sites.size()), sites.size());
    String encoding = null;
    if (trains && request.shapes() != null && AutoEncoding.isAsked(resolved)) {
      AutoEncoding auto = chooseEncoding(resolved, sites, request.shapes());
      resolved = auto.settings();
      encoding = auto.explanation();
    }
    FederationConfig config = settings.validate(resolved, sites.size());
    boolean needsCurrent =
        !trains
            || SharedLowRank.of(config.encoding()).isPresent()
            || config.privacy().protection().masksWideParameters();
    requireProtocol(
        sites, openers, needsCurrent ? ProtocolVersion.CURRENT : ProtocolVersion.RELEASE_0_5);
    int offered =
        Documents.JSON.writeValueAsBytes(
                List.of(request.app(), request.signatures(), RunDefinition.extraOf(resolved)))
            .length;
    require(
        offered <= MAX_OFFER_BYTES,
        "training.extra and the reviewers' signatures take %d bytes, and the limit is %d: move long values into the app",
        offered,
        MAX_OFFER_BYTES);
    return new Draft(sites, openers, resolved, config, protection.warnings(), encoding);
  }

  private AutoEncoding chooseEncoding(Map<String, String> given, List<String> sites, String shapes)
      throws ConfigException, IOException {
    return AutoEncoding.choose(
        given,
        sites.size(),
        ModelOutline.parse(shapes),
        LinkRates.slowest(sites, store.all(damaged -> {})),
        candidate -> settings.validate(candidate, sites.size()));
  }

  /** Whom a submission would involve. */
  Map<String, List<String>> members(Submission request) throws ConfigException, IOException {
    request.requireCurrent();
    List<String> sites = sites(request);
    Map<String, String> asked = Objects.requireNonNullElse(request.settings(), Map.of());
    Map<String, String> given =
        RunProtection.choose(settings, asked, sites.size(), false, topics.membership().openers())
            .settings();
    boolean hasServers =
        RunSettings.protection(given) == Protection.Kind.MASKED
            && !RunSettings.masksBetweenSites(given);
    return Map.of(
        "sites", sites, "openers", hasServers ? topics.membership().openers() : List.of());
  }

  /**
   * @param upload null for the operator's submission
   */
  Admitted admit(Submission request, Draft draft, String upload)
      throws ConfigException, IOException {
    Membership membership = topics.membership();
    List<String> sites = draft.sites();
    Map<String, String> resolved = draft.settings();
    FederationConfig config = draft.config();
    require(
        !AutoEncoding.isAsked(resolved),
        "encoding.preset: auto needs the model of a training run: remove it, or upgrade the anabranch package");
    int id;
    do {
      id = store.nextId();
      // Topics with this name would belong to somebody else, and the run would delete them.
    } while (topics.exist(id));
    RunDefinition definition =
        new RunDefinition(
            id,
            Bytes.of(KeyStream.freshKey()).toHex().substring(0, 16),
            new RunNames(settings.server().federation()).of(id).federation(),
            request.task(),
            sha256(request.input()),
            request.app(),
            sha256(request.archive()),
            request.signatures(),
            sites,
            draft.openers(),
            resolved,
            draft.effective(),
            request.from(),
            Instant.now().toString(),
            new RunDefinition.Origin(
                researcher == null ? Researcher.OPERATOR : researcher.name(),
                upload,
                request.statistics(),
                draft.encoding()),
            null,
            request.sharesJob());
    require(
        !definition.sharesJob() || definition.asksInInput() && definition.openers().isEmpty(),
        "this run needs a job of its own, perhaps because an unmasking server was just added: submit it again");
    RunQuestion.requireReadable(definition, request.input());
    definition = new RunSources(store).admit(definition, request.input(), researcher);

    List<String> warnings = new ArrayList<>(draft.warnings());
    warnings.addAll(ConfigWarnings.atStartup(config));
    ConfigWarnings.ofStopMetric(config).ifPresent(warnings::add);
    if (!membership.hasAcls() && sites.size() < membership.sites().size()) {
      warnings.add(
          "the broker has no ACLs, so the sites that this run leaves out can still read it");
    }
    FederationConfig ofTopics =
        ofTopics(settings, RunPatience.ofTopics(resolved, config), request.task(), sites.size());
    return new Admitted(definition, ofTopics, warnings);
  }

  /** Only training gains from more model partitions, and brokers have quotas on their number. */
  static FederationConfig ofTopics(
      RunSettings settings, Map<String, String> given, String task, int sites)
      throws ConfigException, IOException {
    Map<String, String> all = new TreeMap<>(given);
    if (!task.equals(RunDefinition.TRAINING)) {
      all.put("kafka.partitions.model", "1");
    }
    return settings.validate(all, sites);
  }

  private void requireProtocol(List<String> sites, List<String> openers, int needed) {
    List<String> older =
        Stream.concat(sites.stream(), openers.stream())
            .filter(member -> reports.apply(member).isOlderThan(needed))
            .toList();
    if (!older.isEmpty()) {
      throw new OutdatedException(OutdatedException.describe(older));
    }
  }

  private static String sha256(byte[] content) {
    return content == null ? null : Digest.ofContent(content, 0, content.length).toHex();
  }

  private List<String> sites(Submission request) {
    topics.membership().refresh();
    List<String> requested = Objects.requireNonNullElse(request.sites(), List.of());
    List<String> enrolled =
        topics.membership().sites().stream()
            .filter(site -> researcher == null || researcher.sees(site))
            .toList();
    require(
        !enrolled.isEmpty(),
        researcher == null
            ? "no site is enrolled: add one with 'anabranch invite NAME'"
            : "none of your sites is enrolled: ask the operator");
    // Even statistics of an evaluator's data would leak into the training that it is to validate.
    List<String> all =
        enrolled.stream()
            .filter(site ->
                request.task().equals(RunDefinition.EVALUATION)
                    || !topics.membership().isEvaluator(site))
            .toList();
    List<String> sites = requested.isEmpty() ? all : List.copyOf(new TreeSet<>(requested));
    require(
        sites.size() <= MAX_SITES,
        "a run has at most %d sites: choose some with --sites",
        MAX_SITES);
    require(!sites.isEmpty(), "all sites are evaluators: invite one that trains");
    for (String site : sites) {
      require(
          enrolled.contains(site),
          researcher == null
              ? "'%s' is not an enrolled site. The sites are %s"
              : "'%s' is not one of your sites, which are %s",
          site,
          String.join(", ", enrolled));
      require(
          !request.task().equals(RunDefinition.TRAINING) || !topics.membership().isEvaluator(site),
          "%s is an evaluator, so it cannot train: choose other sites",
          site);
      requireLogin(site, Role.SITE);
    }
    return sites;
  }

  private List<String> openers(List<String> sites, Map<String, String> given) {
    require(
        sites.size() >= Masks.FEWEST_CONTRIBUTORS,
        "a masked run needs at least %d sites, and this one has %d",
        Masks.FEWEST_CONTRIBUTORS,
        sites.size());
    if (RunSettings.masksBetweenSites(given)) {
      return List.of();
    }
    List<String> openers = topics.membership().openers();
    require(
        !openers.isEmpty() && openers.size() <= Openers.MOST,
        "protection.scheme unmasking-servers needs 1 to %d of them, and there are %d. %s. Or set protection.scheme=between-sites",
        Openers.MOST,
        openers.size(),
        MaskScheme.ADD_SERVERS);
    for (String opener : openers) {
      require(
          !topics.membership().isSite(opener),
          "%s is a site: give the unmasking server another name",
          opener);
      requireLogin(opener, Role.OPENER);
    }
    return openers;
  }

  /** Refuses to leave out sites that the run does not have, or that it cannot do without. */
  public static void requireViableWithout(
      Run run, List<String> absent, RunSettings settings, KafkaConnection admin)
      throws ConfigException, IOException {
    for (String site : absent) {
      require(
          run.definition().sites().contains(site),
          "'%s' is not a site of run %d. Its sites are %s",
          site,
          run.id(),
          String.join(", ", run.definition().sites()));
    }
    require(
        run.trains()
            || !run.hasCompletedRound()
                && !(run.definition().sharesJob() && Files.exists(run.sums())),
        "run %d has sums of all its sites, and a sum without some would reveal their values: bring them back, or submit it again with --sites",
        run.id());
    MaskScheme.requireNoOpenSum(run, () -> MaskScheme.hasOpenRound(run, admin));
    RunDefinition rest = run.current().without(absent);
    int fewest = rest.fewestSites();
    require(
        rest.sites().size() >= fewest,
        "run %d needs at least %d of its sites%s, and %d would be left: stop it, and submit another run%s",
        run.id(),
        fewest,
        rest.hasMasks() ? " for secure aggregation" : "",
        rest.sites().size(),
        run.trains() && run.hasCompletedRound() ? " with --from " + run.id() : "");
    settings.validate(RunSettings.usable(rest), rest.sites().size());
  }

  private void requireLogin(String name, Role role) {
    // Earlier releases gave the sites of such a server no login. They use that of its user.
    if (LocalLogin.find(settings.server().kafka().bootstrapServers())
        .filter(LocalLogin::localOnly)
        .isPresent()) {
      return;
    }
    require(
        !topics.membership().hasAcls() || !topics.membership().principals(name, role).isEmpty(),
        "%s has no login. Under serve, run 'anabranch invite %1$s --force'. On a cluster, its principal must be User:%1$s and be listed in kafka.users.clients",
        name);
  }
}
