// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpContext;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpPrincipal;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.net.URI;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** A request that has not come through the dashboard's port, from somebody who is authorized. */
final class RelayedExchange extends HttpExchange {
  private final HttpPrincipal principal;
  private final String method;
  private final URI uri;
  private final Dashboard.Reply reply;
  private final Headers requestHeaders = new Headers();
  private final Headers responseHeaders = new Headers();
  private OutputStream body = OutputStream.nullOutputStream();
  private int status = -1;

  RelayedExchange(String name, String method, URI uri, Dashboard.Reply reply) {
    this.principal = new HttpPrincipal(name, "");
    this.method = method;
    this.uri = uri;
    this.reply = reply;
    requestHeaders.set("Host", "localhost");
  }

  @Override
  public HttpPrincipal getPrincipal() {
    return principal;
  }

  @Override
  public String getRequestMethod() {
    return method;
  }

  @Override
  public URI getRequestURI() {
    return uri;
  }

  @Override
  public Headers getRequestHeaders() {
    return requestHeaders;
  }

  @Override
  public InputStream getRequestBody() {
    return InputStream.nullInputStream();
  }

  @Override
  public Headers getResponseHeaders() {
    return responseHeaders;
  }

  @Override
  public void sendResponseHeaders(int code, long length) {
    Map<String, String> all = new HashMap<>(Map.of("Content-Length", Long.toString(length)));
    for (String name : List.of("Content-Type", "Content-Disposition")) {
      all.computeIfAbsent(name, responseHeaders::getFirst);
    }
    status = code;
    body = reply.begin(code, all);
  }

  @Override
  public OutputStream getResponseBody() {
    return body;
  }

  @Override
  public int getResponseCode() {
    return status;
  }

  @Override
  public void close() {
    // The caller of the relay ends the response.
  }

  @Override
  public String getProtocol() {
    return "HTTP/1.1";
  }

  @Override
  public HttpContext getHttpContext() {
    throw new UnsupportedOperationException();
  }

  @Override
  public InetSocketAddress getRemoteAddress() {
    throw new UnsupportedOperationException();
  }

  @Override
  public InetSocketAddress getLocalAddress() {
    throw new UnsupportedOperationException();
  }

  @Override
  public Object getAttribute(String name) {
    throw new UnsupportedOperationException();
  }

  @Override
  public void setAttribute(String name, Object value) {
    throw new UnsupportedOperationException();
  }

  @Override
  public void setStreams(InputStream in, OutputStream out) {
    throw new UnsupportedOperationException();
  }
}
