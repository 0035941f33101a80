// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.client.topic.KafkaConnection;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.Topics;
import anabranch.server.dashboard.Dashboard;
import java.io.IOException;
import java.io.PrintWriter;
import java.net.InetSocketAddress;
import picocli.CommandLine.Option;

/** Where a federation's page listens. */
final class PageOptions {

  @Option(
      names = "--listen",
      paramLabel = "HOST",
      defaultValue = "localhost",
      description = "Dashboard address (default: localhost). Traffic is not encrypted.")
  private String host;

  @Option(
      names = "--port",
      defaultValue = "8090",
      description = "Dashboard port, or 0 for a free one (default: 8090).")
  private int port;

  @Option(
      names = "--anonymous-read",
      description =
          "Let anyone who reaches the dashboard read reports, settings and results without its token.")
  private boolean anonymousRead;

  /** 0 for a free one. */
  int port() {
    return port;
  }

  Dashboard open(FederationConfig config, PrintWriter out) throws IOException {
    return open(FederationOptions.reach(config), config.topics(), out);
  }

  Dashboard open(KafkaConnection connection, Topics topics, PrintWriter out) throws IOException {
    Dashboard page =
        new Dashboard(connection, topics, new InetSocketAddress(host, port), anonymousRead);
    out.println("page     " + page.address());
    return page;
  }
}
