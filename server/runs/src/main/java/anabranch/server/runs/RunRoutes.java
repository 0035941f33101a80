// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs;

import anabranch.client.invitation.KafkaAccess;
import anabranch.client.topic.KafkaConnection;
import anabranch.job.config.ConfigException;
import anabranch.kafka.security.Logins;
import anabranch.server.dashboard.Dashboard;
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
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The routes below {@code /runs/} on the dashboard's port. The dashboard authorizes reading.
 * Commands need a token that is only in the server's folder, and not in the dashboard's URL.
 */
final class RunRoutes implements Dashboard.RunSource {
  static final String ENDPOINT = "manager.json";

  private static final Pattern COMMAND = Pattern.compile("(\\d{1,9})/(enqueue|stop|resume|delete)");
  private static final Pattern CURVE = Pattern.compile("(\\d{1,9})/(metrics|result)");
  private static final int MAX_REQUEST_BYTES = 3 * RunAdmission.MAX_ARCHIVE_BYTES;

  private record Resumption(List<String> without, String savepoint) {
    Resumption {
      without = without == null ? List.of() : List.copyOf(without);
    }
  }

  private final String token = Logins.newPassword();
  private final RunManager manager;
  private final RunStore store;

  RunRoutes(RunManager manager, RunStore store) {
    this.manager = manager;
    this.store = store;
  }

  /** Writes the file by which the operator's commands reach the manager and the brokers. */
  void publish(URI address, KafkaConnection admin) throws IOException {
    Documents.write(
        store.folder().resolve(ENDPOINT),
        Map.of(
            "url",
            address.toString(),
            "token",
            token,
            "pid",
            ProcessHandle.current().pid(),
            "brokers",
            List.of(admin.bootstrapServers().split(",")),
            "kafka",
            KafkaAccess.ofJavaClient(admin.properties()).settings()));
  }

  @Override
  public Answer answer(String route, HttpExchange request) {
    try {
      if (!request.getRequestMethod().equals("POST")) {
        return new Answer(HttpURLConnection.HTTP_OK, Documents.encode(read(route)));
      }
      if (!isOperator(request)) {
        return error(
            HttpURLConnection.HTTP_FORBIDDEN,
            "this action requires the token in the server's folder");
      }
      return new Answer(
          HttpURLConnection.HTTP_OK,
          Documents.encode(execute(route, request.getRequestBody().readNBytes(MAX_REQUEST_BYTES))));
    } catch (ConfigException | IllegalArgumentException e) {
      return error(HttpURLConnection.HTTP_BAD_REQUEST, e.getMessage());
    } catch (IOException | RuntimeException e) {
      return error(HttpURLConnection.HTTP_CONFLICT, ActiveRun.message(e));
    }
  }

  @Override
  public boolean isOperator(HttpExchange request) {
    String shown = String.valueOf(request.getRequestHeaders().getFirst("Authorization"));
    return MessageDigest.isEqual(
        ("Bearer " + token).getBytes(StandardCharsets.UTF_8),
        shown.getBytes(StandardCharsets.UTF_8));
  }

  private static Answer error(int status, String message) {
    return new Answer(status, Documents.encode(Map.of("error", message)));
  }

  private Object execute(String route, byte[] body) throws IOException, ConfigException {
    if (route.equals("submit")) {
      RunAdmission.Admitted admitted =
          manager.submit(Documents.decode("the request", body, Submission.class));
      return Map.of("id", admitted.run().id(), "warnings", admitted.warnings());
    }
    if (route.equals("features")) {
      return Map.of(
          "sites", manager.features(Documents.decode("the request", body, Submission.class)));
    }
    if (route.equals("drain") || route.equals("undrain")) {
      return Map.of("busy", manager.drain(route.equals("drain")));
    }
    Matcher command = COMMAND.matcher(route);
    RunAdmission.require(command.matches(), "unknown command");
    int id = Integer.parseInt(command.group(1));
    switch (command.group(2)) {
      case "enqueue" -> manager.enqueue(id);
      case "stop" -> manager.stop(id);
      case "resume" -> {
        Resumption how = Documents.decode("the request", body, Resumption.class);
        manager.resume(id, how.without(), how.savepoint());
      }
      default -> manager.delete(id);
    }
    return Map.of("id", id);
  }

  private Object read(String route) throws IOException {
    if (route.equals("list")) {
      return Map.of("runs", store.all(warning -> {}).stream().map(RunRoutes::summary).toList());
    }
    Matcher curve = CURVE.matcher(route);
    RunAdmission.require(curve.matches(), "not found");
    Run run = store.get(Integer.parseInt(curve.group(1)));
    if (curve.group(2).equals("result")) {
      // The Python package decodes the sums, and writes this file.
      Path result = run.folder().resolve("result.json");
      return Files.exists(result) ? Documents.read(result, JsonNode.class) : Map.of();
    }
    Path file = run.reports();
    String text =
        Files.exists(file) ? new String(Files.readAllBytes(file), StandardCharsets.UTF_8) : "";
    List<JsonNode> rounds = new ArrayList<>();
    // The last line may be being written.
    for (String line : text.substring(0, text.lastIndexOf('\n') + 1).lines().toList()) {
      rounds.add(
          ((ObjectNode) Documents.JSON.readTree(line)).retain("round", "modelVersion", "metrics"));
    }
    return Map.of("rounds", rounds);
  }

  private static JsonNode summary(Run run) {
    RunDefinition fixed = run.definition();
    Map<String, String> settings = new TreeMap<>(fixed.effective());
    // Every site and every round report has these, so they are no secrets.
    fixed.extra().forEach((name, value) -> settings.put("training.extra." + name, value));
    ObjectNode summary = Documents.JSON.valueToTree(run.status());
    return summary
        .put("id", run.id())
        .put("task", fixed.task())
        .put("app", fixed.app())
        .put("code", fixed.code())
        .put("from", fixed.from())
        .put("submittedAt", fixed.submittedAt())
        .putPOJO("settings", settings);
  }
}
