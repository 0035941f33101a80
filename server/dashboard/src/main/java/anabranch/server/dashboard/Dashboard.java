// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import static anabranch.server.dashboard.Exchanges.parameter;
import static anabranch.server.dashboard.Exchanges.send;

import anabranch.client.topic.KafkaConnection;
import anabranch.local.RemoteControl;
import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.privacy.KeyStream;
import anabranch.quickstart.report.ReportedRound;
import anabranch.quickstart.report.Score;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.function.IntFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.KafkaException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves the pages of a federation and of its runs. Buttons and model downloads take the token in
 * its {@link #address}, and so does the data unless anonymous reading is allowed.
 */
@Internal
public final class Dashboard implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(Dashboard.class);
  private static final Pattern COMMAND =
      Pattern.compile("/(pause|resume|finish|rollback/(best|\\d{1,18}))");
  private static final Pattern STATE = Pattern.compile("/state/(\\d{1,18})");
  private static final Pattern RUN = Pattern.compile("/run/(\\d{1,9})(/.*|)");
  private static final Pattern LOCAL = Pattern.compile("(localhost|127\\.[\\d.]+|\\[::1])(:\\d+)?");
  private static final String VERSIONS = "/versions";
  private static final int THREADS = 10;
  private static final int MAX_FORM_BYTES = 256;

  private final String token = HexFormat.of().formatHex(KeyStream.freshKey(), 0, 16);
  private final ExecutorService threads = Executors.newFixedThreadPool(THREADS, withPlugins());
  private final Map<Long, Double> scores = new ConcurrentHashMap<>();
  private final FederationView view;
  private final KafkaConnection connection;
  private final Topics topics;
  private final RunViews runViews;

  /** A download holds model blocks in memory, and a thread for as long as it takes. */
  private final Semaphore downloads = new Semaphore(2);

  private final HttpServer server;
  private final String host;
  private final boolean anonymousRead;

  /** Null unless the server has a queue of runs. */
  private volatile RunSource runs;

  private volatile IntFunction<RemoteControl.Audit> auditOfRun = run -> (action, detail) -> {};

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
    this.connection = connection;
    this.topics = topics;
    runViews = new RunViews(connection, withPlugins());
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

  /** Adds the pages of runs and sites. */
  public void showRuns(RunSource source) {
    runs = source;
  }

  /** Names the audit record of the commands that a run's buttons send to its job. */
  public void recordCommandsIn(IntFunction<RemoteControl.Audit> ofRun) {
    auditOfRun = ofRun;
  }

  /** Answers the body of a request with JSON. */
  public interface OperatorRoute {
    String answer(byte[] body) throws Exception;
  }

  /** Adds a command below {@code /runs/}, which requires the token in the server's folder. */
  public void addOperatorRoute(String name, OperatorRoute route) {
    server.createContext(
        "/runs/" + name,
        exchange -> {
          if (runs == null || !runs.isOperator(exchange)) {
            answer(exchange);
            return;
          }
          try {
            String json = route.answer(exchange.getRequestBody().readAllBytes());
            send(exchange, HttpURLConnection.HTTP_OK, "application/json", json);
          } catch (Exception e) {
            // The server closes the connection of a handler that throws.
            throw new IOException(e);
          }
        });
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
    Files.writeString(file, Pages.federation(view.json(0, "")));
  }

  /** Takes the response to a relayed request. */
  public interface Reply {
    /** Returns the stream for the body. */
    OutputStream begin(int status, Map<String, String> headers);
  }

  /** Answers a researcher's request, which the caller has authorized. */
  public void relay(String researcher, String method, URI uri, Reply reply) throws IOException {
    answer(new RelayedExchange(researcher, method, uri, reply));
  }

  /** Returns null unless the request is relayed. */
  private static String researcher(HttpExchange exchange) {
    return exchange instanceof RelayedExchange ? exchange.getPrincipal().getUsername() : null;
  }

  /** Who has sent a request, as far as its headers tell. */
  private String sender(HttpExchange exchange) {
    boolean isKnown =
        researcher(exchange) != null
            || hasToken(String.valueOf(exchange.getRequestHeaders().getFirst("Authorization")))
            || runs != null && runs.isOperator(exchange);
    return isKnown ? authorized(exchange) : RunSource.ANONYMOUS;
  }

  /** Who has sent a request that has passed {@link #authorize}. */
  private static String authorized(HttpExchange exchange) {
    return Objects.requireNonNullElse(researcher(exchange), RunSource.OPERATOR);
  }

  private boolean hasToken(String authorization) {
    return MessageDigest.isEqual(
        ("Bearer " + token).getBytes(StandardCharsets.UTF_8),
        authorization.getBytes(StandardCharsets.UTF_8));
  }

  private void refuse(HttpExchange exchange, String who, int status, String why)
      throws IOException {
    if (runs != null) {
      runs.recordRefusal(who, exchange, why);
    }
    send(exchange, status, "text/plain", why);
  }

  private void answer(HttpExchange exchange) throws IOException {
    String path = exchange.getRequestURI().getPath();
    Matcher run = RUN.matcher(path);
    // Else any web site could read along, under a name of its own that leads here.
    if (server.getAddress().getAddress().isLoopbackAddress()
        && !LOCAL
            .matcher(String.valueOf(exchange.getRequestHeaders().getFirst("Host")))
            .matches()) {
      refuse(
          exchange,
          sender(exchange),
          HttpURLConnection.HTTP_FORBIDDEN,
          "open the dashboard as localhost");
    } else if (runs != null && (path.equals("/runs") || path.equals("/") && runs.isInUse())) {
      send(exchange, HttpURLConnection.HTTP_OK, "text/html", Pages.home());
    } else if (path.equals("/") || path.equals("/federation")) {
      send(exchange, HttpURLConnection.HTTP_OK, "text/html", Pages.federation("null"));
    } else if (runs != null && path.startsWith("/runs/")) {
      sendRuns(exchange, path.substring("/runs/".length()));
    } else if (runs != null && run.matches()) {
      answerForRun(exchange, Integer.parseInt(run.group(1)), run.group(2));
    } else if (STATE.matcher(path).matches()) {
      if (authorizeReading(exchange)) {
        if (runs != null) {
          view.put("hasRuns", runs.isInUse());
        }
        sendState(exchange, view, path);
      }
    } else if (!path.equals("/model") && !isCommand(exchange, path)) {
      refuse(exchange, sender(exchange), HttpURLConnection.HTTP_NOT_FOUND, "not found");
    } else if (authorize(exchange)) {
      control(exchange, new RemoteControl(connection, topics), path);
    }
  }

  private static boolean isCommand(HttpExchange exchange, String path) {
    return path.equals(VERSIONS)
        || COMMAND.matcher(path).matches() && exchange.getRequestMethod().equals("POST");
  }

  /** Below {@code /run/ID}, a run has the routes that the federation has at the root. */
  private void answerForRun(HttpExchange exchange, int id, String path) throws IOException {
    if (path.isEmpty()) {
      // The page's requests are relative to its folder, and a proxy may have added a prefix.
      exchange.getResponseHeaders().set("Location", id + "/");
      send(exchange, HttpURLConnection.HTTP_MOVED_TEMP, "text/plain", "the page is at " + id + "/");
      return;
    }
    if (path.equals("/")) {
      send(exchange, HttpURLConnection.HTTP_OK, "text/html", Pages.run());
      return;
    }
    boolean reads = STATE.matcher(path).matches();
    boolean stops = path.equals("/stop") && exchange.getRequestMethod().equals("POST");
    if (!reads && !stops && !isCommand(exchange, path) && !path.matches("/model(/\\w+)?")) {
      refuse(exchange, sender(exchange), HttpURLConnection.HTTP_NOT_FOUND, "not found");
      return;
    }
    if (reads ? !authorizeReading(exchange) : !authorize(exchange)) {
      return;
    }
    try {
      RunSource.Location run = runs.locate(id);
      if (reads) {
        runs.recordDownload(id, "the run's page", sender(exchange));
        sendState(exchange, runViews.of(id, runs), path);
      } else if (stops) {
        runs.stop(id);
        send(exchange, HttpURLConnection.HTTP_OK, "text/plain", "stopped");
      } else if (path.equals("/resume")) {
        resume(exchange, id, run);
      } else {
        controlRun(exchange, id, run, path);
      }
    } catch (IllegalArgumentException | IllegalStateException | IOException e) {
      if (exchange.getResponseCode() != -1) {
        throw e;
      }
      refuse(
          exchange,
          reads ? sender(exchange) : authorized(exchange),
          HttpURLConnection.HTTP_CONFLICT,
          String.valueOf(e.getMessage()));
    }
  }

  /** Only the manager can resume a run that has no job, as a paused one that has given way. */
  private void resume(HttpExchange exchange, int id, RunSource.Location run) throws IOException {
    try {
      runs.resume(id);
    } catch (IllegalArgumentException e) {
      if (!run.isLive()) {
        throw e;
      }
      // The job may be about to pause or finish after its open round.
      control(exchange, jobOf(id, run), "/resume");
      return;
    }
    send(exchange, HttpURLConnection.HTTP_OK, "text/plain", run.isLive() ? "resumed" : "queued");
  }

  private void controlRun(HttpExchange exchange, int id, RunSource.Location run, String path)
      throws IOException {
    if (!run.trains() && !path.equals("/pause")) {
      throw new IllegalArgumentException("run %d trains no model".formatted(id));
    }
    if (run.isLive() && !path.startsWith("/model/")) {
      if (path.equals("/model")) {
        runs.recordDownload(id, "the newest version", authorized(exchange));
      }
      control(exchange, jobOf(id, run), path);
    } else if (path.startsWith("/model")) {
      String version = path.equals("/model") ? "final" : path.substring("/model/".length());
      if (!run.models().containsKey(version)) {
        throw new IllegalArgumentException("run %d has no %s model".formatted(id, version));
      }
      runs.recordDownload(id, version + ".safetensors", authorized(exchange));
      String name = "run-%d-%s.safetensors".formatted(id, version);
      download(exchange, () -> ModelDownload.sendFile(exchange, run.models().get(version), name));
    } else {
      throw new IllegalArgumentException("run %d is not in progress".formatted(id));
    }
  }

  private RemoteControl jobOf(int id, RunSource.Location run) {
    return new RemoteControl(connection, run.topics(), auditOfRun.apply(id));
  }

  private void control(HttpExchange exchange, RemoteControl job, String path) throws IOException {
    if (path.equals("/model")) {
      download(exchange, () -> new ModelDownload(connection, job.topics()).send(exchange));
      return;
    }
    try {
      send(exchange, HttpURLConnection.HTTP_OK, "text/plain", steer(job, path));
    } catch (IllegalStateException | KafkaException e) {
      refuse(
          exchange,
          authorized(exchange),
          HttpURLConnection.HTTP_CONFLICT,
          String.valueOf(e.getMessage()));
    }
  }

  private static String steer(RemoteControl job, String path) {
    Matcher command = COMMAND.matcher(path);
    if (!command.matches()) { // the only other route is VERSIONS
      return String.join("\n", job.restorableVersions());
    }
    return command.group(2) != null
        ? job.rollBack(command.group(2))
        : job.send(RunCommand.Action.valueOf(command.group(1).toUpperCase(Locale.ROOT)), 0);
  }

  private void sendRuns(HttpExchange exchange, String route) throws IOException {
    if (exchange.getRequestMethod().equals("POST") || authorizeReading(exchange)) {
      RunSource.Answer answer = runs.answer(route, exchange, sender(exchange));
      send(exchange, answer.status(), "application/json", answer.json());
    }
  }

  private static void sendState(HttpExchange exchange, FederationView of, String path)
      throws IOException {
    long afterRound = Long.parseLong(path.substring("/state/".length()));
    String site = parameter(exchange.getRequestURI().getRawQuery(), "site");
    String json = of.json(afterRound, site);
    if (researcher(exchange) != null) {
      // It has the server's folders, and the logins of all sites.
      json = ((ObjectNode) new ObjectMapper().readTree(json)).without("disk").toString();
    }
    send(exchange, HttpURLConnection.HTTP_OK, "application/json", json);
  }

  private boolean authorizeReading(HttpExchange exchange) throws IOException {
    return anonymousRead || runs != null && runs.isOperator(exchange) || authorize(exchange);
  }

  /**
   * Answers the request unless it has the token. A browser's download can send that only in a form.
   */
  private boolean authorize(HttpExchange exchange) throws IOException {
    if (researcher(exchange) != null) {
      return true;
    }
    String shown = exchange.getRequestHeaders().getFirst("Authorization");
    if (shown == null) {
      byte[] form = exchange.getRequestBody().readNBytes(MAX_FORM_BYTES);
      shown = "Bearer " + parameter(new String(form, StandardCharsets.UTF_8), "token");
    }
    if (hasToken(shown)) {
      return true;
    }
    refuse(
        exchange,
        sender(exchange),
        HttpURLConnection.HTTP_FORBIDDEN,
        "this request requires the access token: open the URL that the command printed");
    return false;
  }

  private interface Transfer {
    void run() throws IOException;
  }

  private void download(HttpExchange exchange, Transfer transfer) throws IOException {
    if (!downloads.tryAcquire()) {
      refuse(
          exchange,
          authorized(exchange),
          HttpURLConnection.HTTP_UNAVAILABLE,
          "Two downloads are running. Try again when one has finished.");
      return;
    }
    try {
      transfer.run();
    } catch (RuntimeException e) {
      if (exchange.getResponseCode() != -1) {
        LOG.warn("The model download was interrupted: {}", e.getMessage());
        // The server closes the connection of a handler that throws.
        throw e;
      }
      refuse(
          exchange,
          authorized(exchange),
          HttpURLConnection.HTTP_CONFLICT,
          String.valueOf(e.getMessage()));
    } finally {
      downloads.release();
    }
  }

  @Override
  public void close() {
    server.stop(0);
    runViews.close();
    threads.shutdownNow();
    try {
      threads.awaitTermination(2, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
