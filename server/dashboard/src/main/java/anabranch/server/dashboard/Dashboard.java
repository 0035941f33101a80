// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import anabranch.client.topic.KafkaConnection;
import anabranch.local.RemoteControl;
import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.privacy.KeyStream;
import anabranch.quickstart.report.ReportedRound;
import anabranch.quickstart.report.Score;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.KafkaException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the page of a federation. Its buttons and the model download take the token in its {@link
 * #address}, and so does its data unless anonymous reading is allowed.
 */
@Internal
public final class Dashboard implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(Dashboard.class);
  private static final String D3 = "/META-INF/resources/webjars/d3/7.9.0/dist/d3.min.js";
  private static final Pattern COMMAND =
      Pattern.compile("/(pause|resume|finish|rollback/(best|\\d{1,18}))");
  private static final Pattern STATE = Pattern.compile("/state/(\\d{1,18})");
  private static final Pattern LOCAL = Pattern.compile("(localhost|127\\.[\\d.]+|\\[::1])(:\\d+)?");
  private static final int THREADS = 10;
  private static final int MAX_FORM_BYTES = 256;

  private final String token = HexFormat.of().formatHex(KeyStream.freshKey(), 0, 16);
  private final ExecutorService threads = Executors.newFixedThreadPool(THREADS, withPlugins());
  private final Map<Long, Double> scores = new ConcurrentHashMap<>();
  private final FederationView view;
  private final RemoteControl job;
  private final ModelDownload download;

  /** A download holds model blocks in memory, and a thread for as long as it takes. */
  private final Semaphore downloads = new Semaphore(2);

  private final HttpServer server;
  private final String host;
  private final boolean anonymousRead;

  /** Null unless the server has a queue of runs. */
  private volatile RunSource runs;

  /** Answers the requests below {@code /runs/}. */
  public interface RunSource {
    /** An HTTP status with a body. */
    record Answer(int status, String json) {}

    /** The source itself must authorize a POST. The page has authorized any other request. */
    Answer answer(String route, HttpExchange request);

    /** Whether the request has the source's own token, which permits reading too. */
    default boolean isOperator(HttpExchange request) {
      return false;
    }
  }

  /**
   * Opens a page that anyone who reaches it may read.
   *
   * @param where it listens; port 0 is a free one
   * @throws IOException if it cannot
   */
  public Dashboard(KafkaConnection connection, Topics topics, InetSocketAddress where)
      throws IOException {
    this(connection, topics, where, true);
  }

  /**
   * @param anonymousRead whether reports, settings and results are given without the token
   */
  public Dashboard(
      KafkaConnection connection, Topics topics, InetSocketAddress where, boolean anonymousRead)
      throws IOException {
    this.anonymousRead = anonymousRead;
    view = new FederationView(connection, topics);
    job = new RemoteControl(connection, topics);
    download = new ModelDownload(connection, topics);
    host = where.getHostString();
    try {
      server = HttpServer.create(where, 0);
    } catch (IOException e) {
      throw new IOException(
          "the dashboard cannot listen on %s:%d (%s): choose another --port"
              .formatted(host, where.getPort(), e.getMessage()),
          e);
    }
    server.createContext("/", this::answer);
    server.setExecutor(threads);
    server.start();
    view.followers().forEach(threads::execute);
  }

  /**
   * On JDK 21, threads that the HTTP server starts would not inherit the plug-ins' class loader.
   */
  private static ThreadFactory withPlugins() {
    ClassLoader plugins = Thread.currentThread().getContextClassLoader();
    ThreadFactory usual = Executors.defaultThreadFactory();
    return task -> {
      Thread thread = usual.newThread(task);
      thread.setContextClassLoader(plugins);
      return thread;
    };
  }

  /** With the token. */
  public String address() {
    return "http://%s:%d/#%s".formatted(host, server.getAddress().getPort(), token);
  }

  /** Where a process on this machine reaches the dashboard, without the token. */
  public URI localAddress() {
    InetSocketAddress bound = server.getAddress();
    String ip =
        bound.getAddress().isAnyLocalAddress() ? "127.0.0.1" : bound.getAddress().getHostAddress();
    return URI.create(
        "http://%s:%s".formatted(ip.contains(":") ? "[" + ip + "]" : ip, bound.getPort()));
  }

  /** Adds the page that lists and compares runs. */
  public void showRuns(RunSource source) {
    runs = source;
  }

  /** Counts a local folder of checkpoints as part of the federation's disk use. */
  public void checkpointsIn(Path folder) {
    view.disk().include(folder);
  }

  /** Shows how a round's version did on test samples, in place of what clients measure. */
  public void measured(ReportedRound round, Score score) {
    view.take(round.report());
    round.score().ifPresent(value -> scores.put(round.report().modelVersion(), value));
    view.put("tested", Map.of("name", score.label(), "scores", scores));
  }

  /** Shows beside that how each client does alone after each of its trainings, by its name. */
  public void alone(Map<String, List<Double>> curves) {
    view.put("alone", curves);
  }

  /**
   * Writes the page as it stands, with everything in one file.
   *
   * @param facts of the run, in order
   */
  public void freeze(Map<String, String> facts, Path file) throws IOException {
    view.put("facts", facts);
    Files.writeString(file, html(view.json(0, "")));
  }

  private static String html(String frozen) throws IOException {
    return resource("page.html")
        .replace("/* page.css */", resource("page.css"))
        .replace("/* page.js */", scripts("status.js", "page.js"))
        .replace("/* frozen */", frozen);
  }

  private static String scripts(String... names) throws IOException {
    StringBuilder all = new StringBuilder(resource(D3)).append(resource("access.js"));
    for (String name : names) {
      all.append(resource(name));
    }
    return all.toString();
  }

  private static String resource(String name) throws IOException {
    try (InputStream in = Dashboard.class.getResourceAsStream(name)) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
  }

  private void answer(HttpExchange exchange) throws IOException {
    String path = exchange.getRequestURI().getPath();
    Matcher state = STATE.matcher(path);
    Matcher command = COMMAND.matcher(path);
    // Else any web site could read along, under a name of its own that leads here.
    if (server.getAddress().getAddress().isLoopbackAddress()
        && !LOCAL
            .matcher(String.valueOf(exchange.getRequestHeaders().getFirst("Host")))
            .matches()) {
      send(
          exchange,
          HttpURLConnection.HTTP_FORBIDDEN,
          "text/plain",
          "open the dashboard as localhost");
    } else if (path.equals("/")) {
      send(
          exchange,
          HttpURLConnection.HTTP_OK,
          "text/html",
          runs == null ? html("null") : html("null").replace("id=\"runs\" hidden", "id=\"runs\""));
    } else if (runs != null && path.equals("/runs")) {
      send(
          exchange,
          HttpURLConnection.HTTP_OK,
          "text/html",
          resource("runs.html")
              .replace("/* page.css */", resource("page.css"))
              .replace("/* runs.js */", scripts("results.js", "runs.js")));
    } else if (runs != null && path.startsWith("/runs/")) {
      sendRuns(exchange, path.substring("/runs/".length()));
    } else if (state.matches()) {
      sendState(exchange, Long.parseLong(state.group(1)));
    } else if (path.equals("/model")) {
      sendModel(exchange);
    } else if (command.matches() && exchange.getRequestMethod().equals("POST")) {
      steer(exchange, command);
    } else {
      send(exchange, HttpURLConnection.HTTP_NOT_FOUND, "text/plain", "not found");
    }
  }

  private void sendRuns(HttpExchange exchange, String route) throws IOException {
    if (exchange.getRequestMethod().equals("POST") || authorizeReading(exchange)) {
      RunSource.Answer answer = runs.answer(route, exchange);
      send(exchange, answer.status(), "application/json", answer.json());
    }
  }

  private void sendState(HttpExchange exchange, long afterRound) throws IOException {
    if (authorizeReading(exchange)) {
      String site = parameter(exchange.getRequestURI().getRawQuery(), "site");
      send(exchange, HttpURLConnection.HTTP_OK, "application/json", view.json(afterRound, site));
    }
  }

  private boolean authorizeReading(HttpExchange exchange) throws IOException {
    return anonymousRead || runs != null && runs.isOperator(exchange) || authorize(exchange);
  }

  /** Returns a parameter of a query or a form, or "". */
  private static String parameter(String encoded, String name) {
    for (String pair : String.valueOf(encoded).split("&")) {
      if (pair.startsWith(name + "=")) {
        try {
          return URLDecoder.decode(pair.substring(name.length() + 1), StandardCharsets.UTF_8);
        } catch (IllegalArgumentException e) {
          return "";
        }
      }
    }
    return "";
  }

  /**
   * Answers the request unless it has the token. A browser's download can send that only in a form.
   */
  private boolean authorize(HttpExchange exchange) throws IOException {
    String shown = exchange.getRequestHeaders().getFirst("Authorization");
    if (shown == null) {
      byte[] form = exchange.getRequestBody().readNBytes(MAX_FORM_BYTES);
      shown = "Bearer " + parameter(new String(form, StandardCharsets.UTF_8), "token");
    }
    if (MessageDigest.isEqual(
        ("Bearer " + token).getBytes(StandardCharsets.UTF_8),
        shown.getBytes(StandardCharsets.UTF_8))) {
      return true;
    }
    send(
        exchange,
        HttpURLConnection.HTTP_FORBIDDEN,
        "text/plain",
        "this request requires the access token: open the URL that the command printed");
    return false;
  }

  private void sendModel(HttpExchange exchange) throws IOException {
    if (!authorize(exchange)) {
      return;
    }
    if (!downloads.tryAcquire()) {
      send(
          exchange,
          HttpURLConnection.HTTP_UNAVAILABLE,
          "text/plain",
          "Two downloads are running. Try again when one has finished.");
      return;
    }
    try {
      download.send(exchange);
    } catch (RuntimeException e) {
      if (exchange.getResponseCode() != -1) {
        LOG.warn("The model download was interrupted: {}", e.getMessage());
        // The server closes the connection of a handler that throws.
        throw e;
      }
      send(exchange, HttpURLConnection.HTTP_CONFLICT, "text/plain", String.valueOf(e.getMessage()));
    } finally {
      downloads.release();
    }
  }

  private void steer(HttpExchange exchange, Matcher command) throws IOException {
    if (!authorize(exchange)) {
      return;
    }
    try {
      send(
          exchange,
          HttpURLConnection.HTTP_OK,
          "text/plain",
          command.group(2) != null
              ? job.rollBack(command.group(2))
              : job.send(RunCommand.Action.valueOf(command.group(1).toUpperCase(Locale.ROOT)), 0));
    } catch (IllegalStateException | KafkaException e) {
      send(exchange, HttpURLConnection.HTTP_CONFLICT, "text/plain", String.valueOf(e.getMessage()));
    }
  }

  private static void send(HttpExchange exchange, int status, String type, String body)
      throws IOException {
    try (exchange) {
      byte[] bytes = body.getBytes(StandardCharsets.UTF_8);
      exchange
          .getResponseHeaders()
          .putAll(
              Map.of(
                  "Content-Type",
                  List.of(type + "; charset=utf-8"),
                  "Cache-Control",
                  List.of("no-store"),
                  "Referrer-Policy",
                  List.of("no-referrer"),
                  "X-Frame-Options",
                  List.of("DENY")));
      exchange.sendResponseHeaders(status, bytes.length);
      exchange.getResponseBody().write(bytes);
    }
  }

  @Override
  public void close() {
    server.stop(0);
    threads.shutdownNow();
    try {
      threads.awaitTermination(2, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
