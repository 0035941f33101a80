// SPDX-License-Identifier: Apache-2.0
package anabranch.server.flink;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Function;

/** A server on loopback that answers as it is told, and remembers the requests. */
public final class TestProxy implements AutoCloseable {
  /** An answer, with its Location header or null. */
  public record Answer(int status, String body, String location) {
    public Answer(int status, String body) {
      this(status, body, null);
    }
  }

  final List<String> logins = new CopyOnWriteArrayList<>();
  private final List<String> paths = new CopyOnWriteArrayList<>();
  private final HttpServer server;
  private volatile Function<String, Answer> answers = path -> new Answer(200, "{\"ok\":true}");

  public TestProxy() throws IOException {
    this(HttpServer.create());
  }

  TestProxy(HttpServer unbound) throws IOException {
    server = unbound;
    server.bind(new InetSocketAddress("127.0.0.1", 0), 0);
    server.createContext("/", this::handle);
    server.start();
  }

  public URI address() {
    return address("http://127.0.0.1");
  }

  URI address(String schemeAndHost) {
    return URI.create(schemeAndHost + ":" + server.getAddress().getPort());
  }

  public void answer(Function<String, Answer> byPath) {
    answers = byPath;
  }

  public List<String> paths() {
    return paths;
  }

  private void handle(HttpExchange request) throws IOException {
    try (request) {
      request.getRequestBody().readAllBytes();
      paths.add(request.getRequestURI().getPath());
      logins.add(Objects.toString(request.getRequestHeaders().getFirst("Authorization"), "none"));
      Answer answer = answers.apply(request.getRequestURI().getPath());
      if (answer.location() != null) {
        request.getResponseHeaders().set("Location", answer.location());
      }
      request.getResponseHeaders().set("Connection", "close");
      request.sendResponseHeaders(answer.status(), 0);
      request.getResponseBody().write(answer.body().getBytes(UTF_8));
    }
  }

  @Override
  public void close() {
    server.stop(0);
  }
}
