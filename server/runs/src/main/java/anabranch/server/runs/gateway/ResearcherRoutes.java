// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import anabranch.job.config.ConfigException;
import anabranch.protocol.Internal;
import anabranch.server.dashboard.Dashboard;
import anabranch.server.runs.admission.RunIntake;
import anabranch.server.runs.audit.AuditLog;
import anabranch.server.runs.audit.RequestLog;
import anabranch.server.runs.gateway.ResearcherAccess.ForbiddenException;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.queue.RunQueue;
import anabranch.server.runs.routes.RunRoutes;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.OutdatedException;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStore;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Everything that researchers and viewers may ask for. Any other request is refused. */
@Internal
public final class ResearcherRoutes {
  static final String UPLOAD_ID = "[0-9a-f]{32}";

  private static final String GET = "GET";
  private static final String POST = "POST";
  private static final String RUN = "(?<run>\\d{1,9})";

  /** Who may use a route. One that names a run also requires that they see it. */
  private enum Right {
    READ,
    SUBMIT,
    OWN
  }

  /**
   * @param run the one that the path names, or null
   */
  private record Call(
      Researcher who, RemoteRequest request, Matcher path, Run run, RemoteResponse response) {}

  private interface Handler {
    /** Returns the content of a JSON response, or null if it has responded. */
    Object handle(Call call) throws IOException, ConfigException;
  }

  private record Route(String method, String path, Right right, Handler handler) {}

  private final RunQueue queue;
  private final RequestLog requests;
  private final ResearcherAccess access;
  private final RunRoutes operator;
  private final Dashboard page;
  private final Uploads uploads;
  private final List<Route> routes;

  public ResearcherRoutes(
      RunQueue queue,
      RunIntake intake,
      RunStore store,
      AuditLog audit,
      RunHost host,
      RunRoutes operator,
      Dashboard page) {
    this.queue = queue;
    this.requests = audit.requests();
    this.access = new ResearcherAccess(store);
    this.operator = operator;
    this.page = page;
    this.uploads = new Uploads(store.folder().resolve("uploads"));
    RemoteSubmissions submissions = new RemoteSubmissions(queue, intake, store, uploads, host);
    String range = "/(?<name>[\\w.]+)/(?<offset>\\d{1,15})/(?<length>\\d{1,9})";
    routes =
        List.of(
            new Route(GET, "/|/runs", Right.READ, call -> relay(call, "/runs")),
            // The federation of publish and join belongs to the operator.
            new Route(GET, "/state/\\d+", Right.READ, call -> Map.of()),
            new Route(GET, "/runs/overview", Right.READ, this::overview),
            new Route(GET, "/runs/columns", Right.READ, this::columns),
            new Route(GET, "/runs/index", Right.READ, this::index),
            new Route(GET, "/runs/" + RUN + "/index", Right.READ, c -> new RunFiles(c.run).index()),
            new Route(GET, "/runs/" + RUN + "/(metrics|result|question)", Right.READ, this::read),
            new Route(GET, "/runs/" + RUN + "/summary", Right.READ, this::summary),
            new Route(GET, "/runs/" + RUN + "/file" + range, Right.READ, this::file),
            new Route(
                GET,
                "/run/" + RUN + "/(state/\\d{1,18}(\\?site=[\\w.%~*()!'-]*)?)?",
                Right.READ,
                this::relay),
            new Route(POST, "/run/" + RUN + "/model(/\\w+)?", Right.READ, this::relay),
            new Route(POST, "/runs/" + RUN + "/exported", Right.READ, this::exported),
            new Route(POST, "/runs/(members|features)", Right.SUBMIT, this::members),
            new Route(
                POST,
                "/runs/preview",
                Right.SUBMIT,
                c -> submissions.preview(c.who, c.request.body())),
            new Route(
                POST,
                "/runs/upload/(?<id>" + UPLOAD_ID + ")/(?<offset>\\d{1,15})",
                Right.SUBMIT,
                this::upload),
            new Route(
                POST,
                "/runs/submit",
                Right.SUBMIT,
                c -> submissions.submit(c.who, c.request.body())),
            new Route(POST, "/runs?/" + RUN + "/stop", Right.OWN, this::stop),
            new Route(POST, "/runs?/" + RUN + "/resume", Right.OWN, this::resume),
            new Route(POST, "/runs/" + RUN + "/delete", Right.OWN, this::delete));
  }

  void expireUploads() throws IOException {
    uploads.expire(Instant.now());
  }

  void answer(Researcher who, RemoteRequest request, RemoteResponse response) throws IOException {
    try {
      Object content = route(who, request, response);
      if (content != null) {
        response.json(HttpURLConnection.HTTP_OK, content);
      }
    } catch (ForbiddenException e) {
      refuse(who, request, response, HttpURLConnection.HTTP_FORBIDDEN, e);
    } catch (ConfigException | IllegalArgumentException e) {
      refuse(who, request, response, HttpURLConnection.HTTP_BAD_REQUEST, e);
    } catch (IOException | RuntimeException e) {
      if (queue.isClosed()) {
        // Without an answer, the request is repeated after the restart.
        throw e;
      }
      refuse(who, request, response, HttpURLConnection.HTTP_CONFLICT, e);
    }
  }

  private void refuse(
      Researcher who, RemoteRequest request, RemoteResponse response, int status, Exception why)
      throws IOException {
    requests.refused(
        who.name(),
        request.method() + " " + request.path(),
        why instanceof ResearcherAccess.HiddenException
            ? "the run is hidden from them"
            : Problems.message(why));
    response.json(status, OutdatedException.answer(why));
  }

  private Object route(Researcher who, RemoteRequest request, RemoteResponse response)
      throws IOException, ConfigException, ForbiddenException {
    for (Route route : routes) {
      Matcher path = Pattern.compile(route.path()).matcher(request.path());
      if (route.method().equals(request.method()) && path.matches()) {
        Run run = null;
        if (route.path().contains(RUN)) {
          int id = Integer.parseInt(path.group("run"));
          run = route.right() == Right.OWN ? access.owned(who, id) : access.visible(who, id);
        }
        if (route.right() == Right.SUBMIT) {
          ResearcherAccess.requireWriter(who);
        }
        return route.handler().handle(new Call(who, request, path, run, response));
      }
    }
    throw new ForbiddenException("only the operator can do this");
  }

  private Object index(Call call) throws IOException {
    return Map.of(
        "runs", access.visible(call.who).stream().map(run -> new RunFiles(run).index()).toList());
  }

  private Object overview(Call call) throws IOException {
    return operator.overview(call.who::sees, call.who::sees);
  }

  private Object columns(Call call) {
    return operator.columns(call.who.name(), call.who::sees);
  }

  private Object read(Call call) throws IOException {
    return operator.read(call.request.path().substring("/runs/".length()), call.who.name());
  }

  /** The page shows only the buttons that the researcher can use. */
  private Object summary(Call call) throws IOException {
    return ((ObjectNode) read(call)).put("isOwn", call.who.owns(call.run));
  }

  private Object relay(Call call) throws IOException {
    return relay(call, call.request.path());
  }

  private Object relay(Call call, String path) throws IOException {
    page.relay(call.who.name(), call.request.method(), URI.create(path), call.response);
    return null;
  }

  private Object file(Call call) throws IOException {
    RunFiles files = new RunFiles(call.run);
    String name = call.path.group("name");
    files.require(name);
    files.recordRead(name, call.who.name(), requests);
    files.send(
        name,
        Long.parseLong(call.path.group("offset")),
        Integer.parseInt(call.path.group("length")),
        call.response);
    return null;
  }

  private Object exported(Call call) throws IOException {
    record Export(String what) {}
    String what = Documents.decode("the request", call.request.body(), Export.class).what();
    Problems.require(String.valueOf(what).matches("[\\w ,.]{1,100}"), "unknown kind of export");
    requests.exported(call.who.name(), call.run.id(), what);
    return Map.of();
  }

  private Object members(Call call) throws IOException, ConfigException {
    return operator.members(call.request.body(), call.who);
  }

  private Object upload(Call call) throws IOException {
    long offset = Long.parseLong(call.path.group("offset"));
    return Map.of(
        "size", uploads.append(call.who, call.path.group("id"), offset, call.request.body()));
  }

  private Object stop(Call call) throws IOException {
    queue.stop(call.run.id(), call.who.name());
    return Map.of("id", call.run.id());
  }

  private Object resume(Call call) throws IOException, ConfigException {
    RunRoutes.Resumption how =
        call.request.path().startsWith("/run/")
            ? new RunRoutes.Resumption(null, null)
            : Documents.decode("the request", call.request.body(), RunRoutes.Resumption.class);
    // It could be the state of another run.
    Problems.require(how.savepoint() == null, "only the operator can name a savepoint");
    queue.resume(call.run.id(), how.without(), null, call.who);
    return Map.of("id", call.run.id());
  }

  private Object delete(Call call) throws IOException {
    operator.delete(call.run.id(), call.who.name());
    return Map.of("id", call.run.id());
  }
}
