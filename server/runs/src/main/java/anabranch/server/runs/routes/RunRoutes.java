// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.routes;

import anabranch.client.invitation.KafkaAccess;
import anabranch.client.invitation.LocalLogin;
import anabranch.client.topic.KafkaConnection;
import anabranch.job.config.ConfigException;
import anabranch.kafka.security.Logins;
import anabranch.protocol.Internal;
import anabranch.server.dashboard.RunSource;
import anabranch.server.runs.admission.AuditedRuns;
import anabranch.server.runs.admission.RunAdmission;
import anabranch.server.runs.admission.RunIntake;
import anabranch.server.runs.audit.AuditLog;
import anabranch.server.runs.audit.RequestLog;
import anabranch.server.runs.queue.RunQueue;
import anabranch.server.runs.sites.SiteList;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Labels;
import anabranch.server.runs.store.OutdatedException;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.Submission;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.sun.net.httpserver.HttpExchange;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Predicate;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The routes below {@code /runs/} on the dashboard's port. The dashboard authorizes reading.
 * Commands need a token that is only in the server's folder, and not in the dashboard's URL.
 */
@Internal
public final class RunRoutes implements RunSource {
  public static final String ENDPOINT = "manager.json";

  private static final Pattern COMMAND = Pattern.compile("(\\d{1,9})/(enqueue|stop|resume|delete)");
  private static final Pattern CURVE =
      Pattern.compile("(\\d{1,9})/(metrics|result|summary|question)");
  public static final int MAX_REQUEST_BYTES = 3 * RunAdmission.MAX_ARCHIVE_BYTES;

  /** The body of a request to resume a run. */
  public record Resumption(List<String> without, String savepoint) {
    public Resumption {
      without = without == null ? List.of() : List.copyOf(without);
    }
  }

  private final String token = Logins.newPassword();
  private final RunQueue queue;
  private final RunIntake intake;
  private final AuditLog audit;
  private final RequestLog requests;
  private final AuditedRuns audited;
  private final RunStore store;
  private final SiteList sites;
  private final RunSummaries summaries;
  private final ResultDecoder decoder;
  private volatile KafkaConnection admin;

  public RunRoutes(
      RunQueue queue, RunIntake intake, RunStore store, SiteList sites, AuditLog audit) {
    this.sites = sites;
    this.decoder = new ResultDecoder();
    this.summaries = new RunSummaries(store, decoder);
    this.queue = queue;
    this.intake = intake;
    this.audit = audit;
    this.requests = audit.requests();
    this.audited = new AuditedRuns(store, audit);
    this.store = store;
  }

  /** Writes the file by which the operator's commands reach the manager and the brokers. */
  public void publish(URI address, KafkaConnection admin) throws IOException {
    this.admin = admin;
    Map<String, Object> endpoint = new TreeMap<>();
    endpoint.put("url", address.toString());
    endpoint.put("token", token);
    endpoint.put("pid", ProcessHandle.current().pid());
    endpoint.put("brokers", List.of(admin.bootstrapServers().split(",")));
    // A login from the configuration stays out of the store. That of serve is in its folder anyway.
    if (admin.properties().isEmpty() || LocalLogin.find(admin.bootstrapServers()).isPresent()) {
      endpoint.put("kafka", login());
    }
    Documents.write(store.folder().resolve(ENDPOINT), endpoint);
  }

  private Map<String, String> login() {
    return KafkaAccess.ofJavaClient(admin.properties()).settings();
  }

  @Override
  public boolean isInUse() {
    return queue.hasRuns() || sites.hasStandingSite();
  }

  @Override
  public Location locate(int id) throws IOException {
    Run run = store.get(id);
    // Its topics may go a moment after it has ended, and their readers must have closed by then.
    boolean isLive =
        run.status().outcome() == null
            && run.status().state() != RunStatus.State.SUBMITTING
            && !run.definition().sharesJob();
    return new Location(run.topics(), isLive, run.trains(), run.reports(), run.models());
  }

  @Override
  public void stop(int id) throws IOException {
    queue.stop(id, Researcher.OPERATOR);
  }

  @Override
  public void recordDownload(int id, String what, String who) throws IOException {
    requests.read(who, id, what + ", from the dashboard");
  }

  @Override
  public void recordRefusal(String who, HttpExchange request, String why) {
    requests.refused(
        who, request.getRequestMethod() + " " + request.getRequestURI().getPath(), why);
  }

  @Override
  public void resume(int id) throws IOException {
    try {
      queue.resume(id, List.of(), null, null);
    } catch (ConfigException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }

  @Override
  public Answer answer(String route, HttpExchange request, String who) {
    try {
      if (!request.getRequestMethod().equals("POST")) {
        return new Answer(HttpURLConnection.HTTP_OK, Documents.encode(read(route, who)));
      }
      if (!isOperator(request)) {
        return refuse(
            who,
            request,
            HttpURLConnection.HTTP_FORBIDDEN,
            Map.of("error", "this action requires the token in the server's folder"));
      }
      return new Answer(
          HttpURLConnection.HTTP_OK,
          Documents.encode(execute(route, request.getRequestBody().readNBytes(MAX_REQUEST_BYTES))));
    } catch (ConfigException | IllegalArgumentException e) {
      return refuse(who, request, HttpURLConnection.HTTP_BAD_REQUEST, OutdatedException.answer(e));
    } catch (IOException | RuntimeException e) {
      return refuse(who, request, HttpURLConnection.HTTP_CONFLICT, OutdatedException.answer(e));
    }
  }

  @Override
  public boolean isOperator(HttpExchange request) {
    String shown = String.valueOf(request.getRequestHeaders().getFirst("Authorization"));
    return MessageDigest.isEqual(
        ("Bearer " + token).getBytes(StandardCharsets.UTF_8),
        shown.getBytes(StandardCharsets.UTF_8));
  }

  private Answer refuse(String who, HttpExchange request, int status, Map<String, String> answer) {
    recordRefusal(who, request, answer.get("error"));
    return new Answer(status, Documents.encode(answer));
  }

  private Object execute(String route, byte[] body) throws IOException, ConfigException {
    if (route.equals("login")) {
      return Map.of("kafka", login());
    }
    if (route.equals("preview")) {
      return intake
          .preview(Documents.decode("the request", body, Submission.class), null)
          .summary();
    }
    if (route.equals("submit")) {
      Labels labels = Documents.decode("the request", body, Labels.class);
      RunAdmission.Admitted admitted =
          intake.submit(
              Documents.decode("the request", body, Submission.class), labels, null, null);
      ObjectNode answer = Documents.JSON.valueToTree(labels);
      return answer.put("id", admitted.run().id()).putPOJO("warnings", admitted.warnings());
    }
    // Packages up to release 0.5 begin with "features", and learn from the refusal that they are
    // too old.
    if (route.equals("members") || route.equals("features")) {
      return members(body, null);
    }
    if (route.equals("columns")) {
      return sites.catalogs();
    }
    if (route.equals("drain") || route.equals("undrain")) {
      boolean wanted = route.equals("drain");
      // The command repeats its request until no run is busy.
      if (wanted != store.isDrained()) {
        audit.recordDrain(wanted);
      }
      return Map.of("busy", queue.drain(wanted));
    }
    Matcher command = COMMAND.matcher(route);
    Problems.require(command.matches(), "unknown command");
    int id = Integer.parseInt(command.group(1));
    switch (command.group(2)) {
      case "enqueue" -> queue.enqueue(id);
      case "stop" -> queue.stop(id, Researcher.OPERATOR);
      case "resume" -> {
        Resumption how = Documents.decode("the request", body, Resumption.class);
        queue.resume(id, how.without(), how.savepoint(), null);
      }
      default -> delete(id, Researcher.OPERATOR);
    }
    return Map.of("id", id);
  }

  /**
   * The members that a submission would have, with their catalogs.
   *
   * @param researcher null for the operator
   */
  public Object members(byte[] body, Researcher researcher) throws IOException, ConfigException {
    Map<String, List<String>> members =
        intake.members(Documents.decode("the request", body, Submission.class), researcher);
    String person = researcher == null ? Researcher.OPERATOR : researcher.name();
    Map<String, Object> answer = new TreeMap<>(members);
    answer.put("catalogs", sites.currentCatalogs(person, members.get("sites")));
    return answer;
  }

  /** Nobody but the operator learns what a site permits to other people. */
  public Object columns(String who, Predicate<String> seesSite) {
    return who.equals(Researcher.OPERATOR) ? sites.catalogs() : sites.catalogs(who, seesSite);
  }

  public void delete(int id, String who) throws IOException {
    audited.describe(id);
    queue.delete(id, who);
  }

  /** The home page for somebody who sees only some runs and sites. */
  public Object overview(Predicate<Run> seesRun, Predicate<String> seesSite) throws IOException {
    List<JsonNode> runs = summaries.all(seesRun);
    Set<Integer> ids = runs.stream().map(run -> run.get("id").asInt()).collect(Collectors.toSet());
    List<SiteList.Row> rows =
        sites.rows().stream()
            .filter(row -> seesSite.test(row.name()))
            .map(row -> row.within(ids))
            .toList();
    return Map.of("runs", runs, "sites", rows, "sitesProblem", sites.problem());
  }

  /** Lists and summaries have at most a run's main score, and are not in the audit record. */
  public Object read(String route, String who) throws IOException {
    if (route.equals("list")) {
      return Map.of("runs", store.all(warning -> {}).stream().map(RunSummaries::full).toList());
    }
    if (route.equals("columns")) {
      return columns(who, site -> true);
    }
    if (route.equals("overview")) {
      return Map.of(
          "runs",
          summaries.all(run -> true),
          "sites",
          sites.rows(),
          "sitesProblem",
          sites.problem());
    }
    Matcher curve = CURVE.matcher(route);
    Problems.require(curve.matches(), "not found");
    Run run = store.get(Integer.parseInt(curve.group(1)));
    if (curve.group(2).equals("result")) {
      Object result = decoder.resultOf(run);
      if (result instanceof JsonNode) {
        recordDownload(run.id(), Run.RESULT, who);
      }
      return result;
    }
    if (curve.group(2).equals("summary")) {
      return RunSummaries.withResult(run)
          .putPOJO("models", run.models().keySet())
          .putPOJO("outdatedAt", sites.outdatedAt(run));
    }
    if (curve.group(2).equals("question")) {
      // The input of other tasks is the result of an earlier run.
      boolean isQuestion =
          Set.of(RunDefinition.ANALYSIS, RunDefinition.STATISTICS)
              .contains(run.definition().task());
      return isQuestion ? Documents.read(run.input(), JsonNode.class) : Map.of();
    }
    Path file = run.reports();
    String text =
        Files.exists(file) ? new String(Files.readAllBytes(file), StandardCharsets.UTF_8) : "";
    List<JsonNode> rounds = new ArrayList<>();
    // The last line may be being written.
    for (String line : text.substring(0, text.lastIndexOf('\n') + 1).lines().toList()) {
      ObjectNode report = (ObjectNode) Documents.JSON.readTree(line);
      boolean isPartial = report.at("/plan/partialNetwork").asBoolean();
      report.retain("round", "outcome", "modelVersion", "metrics");
      rounds.add(isPartial ? report.put("partialNetwork", true) : report);
    }
    if (!rounds.isEmpty()) {
      recordDownload(run.id(), "metrics", who);
    }
    return Map.of("rounds", rounds);
  }
}
