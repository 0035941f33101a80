// SPDX-License-Identifier: Apache-2.0
package anabranch.server.flink;

import anabranch.job.SubmissionException;
import anabranch.job.UploadedArguments;
import anabranch.protocol.Internal;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.net.ConnectException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The few calls of Flink's REST API that are needed here.
 *
 * @param address of the JobManager, without a path
 */
@Internal
public record FlinkRest(URI address) {

  private static final Logger LOG = LoggerFactory.getLogger(FlinkRest.class);
  private static final Duration CONNECT_PATIENCE = Duration.ofSeconds(5);
  private static final Duration PATIENCE = Duration.ofSeconds(20);

  /** An upload, and the answer to a submission, which waits for the job's main method. */
  private static final Duration LONG_PATIENCE = Duration.ofMinutes(3);

  private static final String CAUSED_BY = "Caused by: ";
  private static final String BOUNDARY = "anabranch-job-jar";
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final HttpClient HTTP =
      HttpClient.newBuilder().connectTimeout(CONNECT_PATIENCE).build();

  /**
   * What stands under a path.
   *
   * @throws IOException if nothing answers, or not with what was asked for; the message says what
   */
  public JsonNode get(String path) throws IOException {
    return send(request(path, PATIENCE).GET());
  }

  /** Flink has answered with an error. */
  public static final class RefusedException extends IOException {
    private static final long serialVersionUID = 1;
    private final int status;
    private final String trace;

    RefusedException(int status, String trace) {
      super("Flink answers %d: %s".formatted(status, rootCause(trace)));
      this.status = status;
      this.trace = trace;
    }

    /** Flink's whole answer, which is usually a stack trace. */
    public String trace() {
      return trace;
    }

    /** Whether the request was at fault, as opposed to the cluster. */
    public boolean isBadRequest() {
      return status == HttpURLConnection.HTTP_BAD_REQUEST;
    }
  }

  /** Uploads a jar and returns its id. */
  public String upload(Path jar) throws IOException {
    return idOf(upload(jar.getFileName().toString(), BodyPublishers.ofFile(jar)));
  }

  /** Returns the file's path on the JobManager. */
  private String upload(String name, BodyPublisher content) throws IOException {
    String head =
        "--%s\r\nContent-Disposition: form-data; name=\"jarfile\"; filename=\"%s\"\r\n"
                .formatted(BOUNDARY, name)
            + "Content-Type: application/x-java-archive\r\n\r\n";
    BodyPublisher body =
        BodyPublishers.concat(
            BodyPublishers.ofString(head),
            content,
            BodyPublishers.ofString("\r\n--%s--\r\n".formatted(BOUNDARY)));
    JsonNode answer =
        send(
            request("/jars/upload", LONG_PATIENCE)
                .header("Content-Type", "multipart/form-data; boundary=" + BOUNDARY)
                .POST(body));
    return answer.path("filename").asText();
  }

  private static String idOf(String stored) {
    return stored.substring(stored.lastIndexOf('/') + 1);
  }

  /** Runs a class of an uploaded jar and returns the job's id. */
  public String run(String jar, String entryClass, int parallelism, List<String> arguments)
      throws IOException {
    return run(jar, entryClass, arguments, Map.of("parallelism", parallelism));
  }

  /**
   * The same with further members of the request. The arguments may hold secrets, so they travel as
   * an upload of their own.
   */
  public String run(
      String jar, String entryClass, List<String> arguments, Map<String, Object> options)
      throws IOException {
    String stored =
        upload(
            "anabranch-arguments.jar",
            BodyPublishers.ofByteArray(UploadedArguments.pack(entryClass, arguments)));
    Map<String, Object> body = new HashMap<>(options);
    body.put("entryClass", UploadedArguments.class.getName());
    body.put("programArgsList", List.of(stored));
    try {
      return send(request("/jars/" + jar + "/run", LONG_PATIENCE)
              .header("Content-Type", "application/json")
              .POST(BodyPublishers.ofString(JSON.writeValueAsString(body))))
          .path("jobid")
          .asText();
    } finally {
      try {
        delete(idOf(stored));
      } catch (IOException e) {
        LOG.warn("{} stays on Flink's JobManager: {}", stored, e.getMessage());
      }
    }
  }

  /** Removes an uploaded jar. */
  public void delete(String jar) throws IOException {
    send(request("/jars/" + jar, PATIENCE).DELETE());
  }

  /** Asks for the end of a job. */
  public void cancel(String job) throws IOException {
    send(
        request("/jobs/" + job + "?mode=cancel", PATIENCE)
            .method("PATCH", BodyPublishers.noBody()));
  }

  private HttpRequest.Builder request(String path, Duration patience) {
    return HttpRequest.newBuilder(URI.create(address + path)).timeout(patience);
  }

  private JsonNode send(HttpRequest.Builder request) throws IOException {
    HttpResponse<String> answer;
    try {
      answer = HTTP.send(request.build(), BodyHandlers.ofString());
    } catch (ConnectException e) {
      throw new IOException("no server answers at " + address, e);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while calling " + address);
    }
    JsonNode content;
    try {
      content = JSON.readTree(answer.body().isEmpty() ? "{}" : answer.body());
    } catch (JsonProcessingException e) {
      throw new IOException("the server at %s is not Flink".formatted(address), e);
    }
    if (answer.statusCode() / 100 != 2) {
      throw new RefusedException(answer.statusCode(), trace(content));
    }
    return content;
  }

  private static String trace(JsonNode content) {
    StringBuilder all = new StringBuilder();
    content.path("errors").forEach(error -> all.append(error.asText()).append('\n'));
    return all.toString();
  }

  /**
   * The message of the last cause in a stack trace, with all its lines joined into one. The job's
   * own explanation precedes it, if there is one.
   */
  public static String rootCause(String trace) {
    List<String> lines = trace.lines().filter(line -> !line.isBlank()).toList();
    int last = 0;
    int own = -1;
    for (int i = 0; i < lines.size(); i++) {
      if (lines.get(i).startsWith(CAUSED_BY)) {
        last = i;
        own = lines.get(i).contains(SubmissionException.class.getName() + ": ") ? i : own;
      }
    }
    String root = message(lines, last);
    if (own < 0) {
      return root;
    }
    String explanation = message(lines, own).split("SubmissionException: ", 2)[1];
    return explanation.contains(root.replaceFirst("^([\\w.$]+Exception: )+", ""))
        ? explanation
        : "%s (%s)".formatted(explanation, root);
  }

  private static String message(List<String> lines, int start) {
    return lines.stream()
        .skip(start)
        .takeWhile(line -> !line.matches("\\t+(at |\\.\\.\\. \\d+ |Suppressed: ).*"))
        .map(String::strip)
        .reduce((earlier, later) -> earlier + " " + later)
        .map(message -> message.replaceFirst("^" + CAUSED_BY, ""))
        .orElse("no reason");
  }
}
