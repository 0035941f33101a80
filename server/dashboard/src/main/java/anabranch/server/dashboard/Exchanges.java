// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import com.sun.net.httpserver.HttpExchange;
import java.io.IOException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;

/** Reads the parameters of requests, and sends responses with the dashboard's headers. */
final class Exchanges {

  private Exchanges() {}

  /** Returns a parameter of a query or a form, or "". */
  static String parameter(String encoded, String name) {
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

  static void send(HttpExchange exchange, int status, String type, String body) throws IOException {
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
}
