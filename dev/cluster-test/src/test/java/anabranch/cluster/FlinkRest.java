// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import anabranch.job.testkit.Await;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalDouble;
import java.util.OptionalLong;

/**
 * Flink's REST API.
 *
 * @param address of the JobManager
 */
record FlinkRest(URI address) {

  private static final Duration PATIENCE = Duration.ofMinutes(5);
  private static final Duration ANSWER_PATIENCE = Duration.ofMinutes(1);
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final HttpClient HTTP = HttpClient.newHttpClient();
  private static final String BOUNDARY = "a-jar-follows";

  /** TaskManagers that the JobManager knows, or -1 while it does not answer. */
  int taskManagers() throws Exception {
    try {
      return get("/overview").path("taskmanagers").asInt(-1);
    } catch (IOException e) {
      return -1;
    }
  }

  /** Uploads a jar and returns its id. */
  String upload(Path jar) throws Exception {
    byte[] head =
        ("--%s\r\nContent-Disposition: form-data; name=\"jarfile\"; filename=\"%s\"\r\n"
                + "Content-Type: application/x-java-archive\r\n\r\n")
            .formatted(BOUNDARY, jar.getFileName())
            .getBytes(StandardCharsets.UTF_8);
    byte[] tail = "\r\n--%s--\r\n".formatted(BOUNDARY).getBytes(StandardCharsets.UTF_8);
    JsonNode answer =
        send(
            request("/jars/upload")
                .header("Content-Type", "multipart/form-data; boundary=" + BOUNDARY)
                .POST(BodyPublishers.ofByteArrays(List.of(head, Files.readAllBytes(jar), tail)))
                .build());
    return Path.of(answer.path("filename").asText()).getFileName().toString();
  }

  /**
   * Runs an uploaded jar.
   *
   * @return the job's id
   */
  String run(String jar, int parallelism, List<String> arguments) throws Exception {
    return post(
            "/jars/" + jar + "/run",
            Map.of("parallelism", parallelism, "programArgsList", arguments))
        .path("jobid")
        .asText();
  }

  /** Where a job is, {@code RUNNING} or other words; empty when it is not known. */
  private String status(String job) throws Exception {
    // The job's own page would be up to 3 seconds old (web.refresh-interval).
    return get("/jobs/" + job + "/status").path("status").asText();
  }

  /** Waits until all tasks of a job run, and fails if Flink reports an exception first. */
  void awaitRunning(String job) throws Exception {
    Await.until(
        () -> "all tasks of job %s run".formatted(job),
        PATIENCE,
        () -> {
          requireNoFailure(job);
          JsonNode details = get("/jobs/" + job);
          return details.at("/status-counts/RUNNING").asInt() > 0
              && details.at("/status-counts/RUNNING").asInt()
                      + details.at("/status-counts/FINISHED").asInt()
                  == details.path("vertices").size();
        });
  }

  /** Fails with the newest exception of a job, if it has had one. */
  void requireNoFailure(String job) throws Exception {
    JsonNode newest = get("/jobs/" + job + "/exceptions").at("/exceptionHistory/entries/0");
    if (!newest.isMissingNode()) {
      throw new AssertionError("the job has failed: " + newest.path("stacktrace").asText());
    }
  }

  /** The id of the only job of an application cluster, once it has been submitted. */
  String awaitOnlyJob() throws Exception {
    Await.until(
        "the job is submitted",
        PATIENCE,
        () -> taskManagers() >= 0 && get("/jobs").at("/jobs/0").has("id"));
    return get("/jobs").at("/jobs/0/id").asText();
  }

  /** Ends a job without a savepoint and waits for its end. */
  void cancel(String job) throws Exception {
    send(request("/jobs/" + job + "?mode=cancel").method("PATCH", BodyPublishers.noBody()).build());
    Await.until(
        () -> "job %s is canceled".formatted(job), PATIENCE, () -> "CANCELED".equals(status(job)));
  }

  /** How often the parts of a job were started: the most of all, 1 for a job without a fault. */
  int attempts(String job) throws Exception {
    int most = 0;
    for (JsonNode vertex : get("/jobs/" + job).path("vertices")) {
      for (JsonNode subtask :
          get("/jobs/%s/vertices/%s".formatted(job, vertex.path("id").asText())).path("subtasks")) {
        most = Math.max(most, subtask.path("attempt").asInt() + 1);
      }
    }
    return most;
  }

  /** The parallelism of a job's vertices, by their names. */
  Map<String, Integer> parallelism(String job) throws Exception {
    Map<String, Integer> all = new HashMap<>();
    get("/jobs/" + job)
        .path("vertices")
        .forEach(
            vertex -> all.put(vertex.path("name").asText(), vertex.path("parallelism").asInt()));
    return all;
  }

  /** The location of a job's latest completed checkpoint. */
  String latestCheckpoint(String job) throws Exception {
    return get("/jobs/" + job + "/checkpoints").at("/latest/completed/external_path").asText();
  }

  /** A gauge of the coordinator, empty while it is not known. */
  OptionalLong coordinator(String job, String gauge) throws Exception {
    for (JsonNode vertex : get("/jobs/" + job).path("vertices")) {
      if (vertex.path("name").asText().contains("coordinate round windows")) {
        OptionalDouble value =
            metric(
                "/jobs/%s/vertices/%s/metrics".formatted(job, vertex.path("id").asText()),
                "0.coordinate_round_windows.fl." + gauge);
        return value.isEmpty() ? OptionalLong.empty() : OptionalLong.of((long) value.getAsDouble());
      }
    }
    return OptionalLong.empty();
  }

  private OptionalDouble metric(String path, String name) throws Exception {
    JsonNode answer = get(path + "?get=" + name);
    return answer.isArray() && !answer.isEmpty()
        ? OptionalDouble.of(answer.get(0).path("value").asDouble())
        : OptionalDouble.empty();
  }

  private JsonNode get(String path) throws Exception {
    return JSON.readTree(exchange(request(path).build()).body());
  }

  private JsonNode post(String path, Map<String, ?> body) throws Exception {
    return send(
        request(path)
            .header("Content-Type", "application/json")
            .POST(BodyPublishers.ofString(JSON.writeValueAsString(body)))
            .build());
  }

  private JsonNode send(HttpRequest request) throws Exception {
    HttpResponse<String> answer = exchange(request);
    if (answer.statusCode() / 100 != 2) {
      throw new AssertionError(
          "%s: %d %s".formatted(request.uri(), answer.statusCode(), answer.body()));
    }
    return JSON.readTree(answer.body().isEmpty() ? "{}" : answer.body());
  }

  private static HttpResponse<String> exchange(HttpRequest request) throws Exception {
    try {
      return HTTP.send(request, BodyHandlers.ofString());
    } catch (IOException e) {
      // Java's own messages, where there is one, do not say which request it was.
      throw new IOException("%s %s: %s".formatted(request.method(), request.uri(), e), e);
    }
  }

  private HttpRequest.Builder request(String path) {
    return HttpRequest.newBuilder(URI.create(address + path)).timeout(ANSWER_PATIENCE);
  }
}
