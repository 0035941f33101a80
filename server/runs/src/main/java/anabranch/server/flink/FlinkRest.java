// SPDX-License-Identifier: Apache-2.0
package anabranch.server.flink;

import anabranch.job.UploadedArguments;
import anabranch.job.config.Secrets;
import anabranch.protocol.Internal;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The few calls of Flink's REST API that are needed here. */
@Internal
public final class FlinkRest {

  private static final Logger LOG = LoggerFactory.getLogger(FlinkRest.class);
  private static final Duration PATIENCE = Duration.ofMinutes(1);

  /** An upload, and the answer to a submission, which waits for the job's main method. */
  private static final Duration LONG_PATIENCE = Duration.ofMinutes(3);

  private static final String BOUNDARY = "anabranch-job-jar";
  private static final ObjectMapper JSON = new ObjectMapper();

  /** Some proxies word these as Flink words its errors. */
  private static final Set<Integer> OF_PROXIES = Set.of(401, 403, 407, 413, 429, 502, 504);

  private final FlinkConnection connection;

  /** A client without a login. */
  public FlinkRest(URI address) {
    this(address.toString(), FlinkAccess.NONE);
  }

  /**
   * @param url of the JobManager or its proxy. A login in it is dropped
   * @throws IllegalArgumentException if it is malformed, or does not suit the files
   */
  public FlinkRest(String url, FlinkAccess access) {
    connection = new FlinkConnection(url, access);
  }

  public URI address() {
    return connection.address();
  }

  /**
   * What stands under a path.
   *
   * @param members those that Flink's answer always has
   * @throws IOException if nothing answers, or not with what was asked for; the message says what
   */
  public JsonNode get(String path, String... members) throws IOException {
    return send(request(path, PATIENCE).GET(), members);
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

    /** The same without the secrets that the request has carried. */
    public RefusedException without(Secrets secrets) {
      return new RefusedException(status, secrets.hideIn(trace));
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
                .POST(body),
            "filename");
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
      return send(
              request("/jars/" + jar + "/run", LONG_PATIENCE)
                  .header("Content-Type", "application/json")
                  .POST(BodyPublishers.ofString(JSON.writeValueAsString(body))),
              "jobid")
          .path("jobid")
          .asText();
    } finally {
      delete(idOf(stored));
    }
  }

  /** Removes an uploaded jar. A failure is only logged, so that it hides no earlier outcome. */
  public void delete(String jar) {
    try {
      send(request("/jars/" + jar, PATIENCE).DELETE());
    } catch (IOException e) {
      LOG.warn("{} stays on Flink's JobManager: {}", jar, e.getMessage());
    }
  }

  /** Asks for the end of a job. */
  public void cancel(String job) throws IOException {
    send(
        request("/jobs/" + job + "?mode=cancel", PATIENCE)
            .method("PATCH", BodyPublishers.noBody()));
  }

  private HttpRequest.Builder request(String path, Duration patience) {
    return HttpRequest.newBuilder(URI.create(address() + path)).timeout(patience);
  }

  private JsonNode send(HttpRequest.Builder request, String... members) throws IOException {
    FlinkConnection.Answer answer = connection.send(request);
    HttpResponse<String> response = answer.response();
    int status = response.statusCode();
    // Only a command may be answered with nothing.
    boolean mayBeEmpty = !response.request().method().equals("GET");
    JsonNode content = parse(mayBeEmpty && response.body().isEmpty() ? "{}" : response.body());
    if (status / 100 == 2
        && content.isContainerNode()
        && Stream.of(members).allMatch(content::hasNonNull)) {
      return content;
    }
    if (status >= HttpURLConnection.HTTP_BAD_REQUEST
        && !OF_PROXIES.contains(status)
        && content.at("/errors/0").isTextual()) {
      throw new RefusedException(status, answer.withoutLogin(trace(content)));
    }
    throw UnavailableException.of(address(), response);
  }

  private static JsonNode parse(String body) {
    try {
      return JSON.readTree(body);
    } catch (JsonProcessingException e) {
      return JSON.missingNode();
    }
  }

  private static String trace(JsonNode content) {
    StringBuilder all = new StringBuilder();
    content.path("errors").forEach(error -> all.append(error.asText()).append('\n'));
    return all.toString();
  }

  /** The root cause in a stack trace that Flink has sent, as one line without secrets. */
  public static String rootCause(String trace) {
    return RootCause.inTrace(trace);
  }
}
