// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;

/** Assembles each page as one file. The pages hold no data, so they need no token. */
final class Pages {

  private static final String D3 = "/META-INF/resources/webjars/d3/7.9.2/dist/d3.min.js";
  private static final String RESULTS =
      "summary.js downloads.js plots.js results.js forest.js analyses.js studies.js";

  private Pages() {}

  /**
   * @param frozen the data of a page that has no server, or {@code null} as JSON
   */
  static String federation(String frozen) throws IOException {
    return assemble("page", "status.js page.js").replace("/* frozen */", frozen);
  }

  static String run() throws IOException {
    return assemble("page", RESULTS + " question.js notice.js run.js status.js page.js")
        .replace("/* frozen */", "null");
  }

  static String home() throws IOException {
    return assemble("runs", RESULTS + " sites.js catalog.js comparison.js runs.js");
  }

  private static String assemble(String page, String scripts) throws IOException {
    StringBuilder all =
        new StringBuilder(resource(D3)).append(resource("access.js")).append(resource("text.js"));
    for (String name : scripts.split(" ")) {
      all.append(resource(name));
    }
    return resource(page + ".html")
        .replace("/* page.css */", resource("page.css"))
        .replace("/* " + page + ".js */", all);
  }

  private static String resource(String name) throws IOException {
    try (InputStream in = Pages.class.getResourceAsStream(name)) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
  }
}
