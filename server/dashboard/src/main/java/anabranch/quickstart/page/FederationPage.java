// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart.page;

import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Topics;
import anabranch.quickstart.report.ReportedRound;
import anabranch.quickstart.report.Score;
import anabranch.server.dashboard.Dashboard;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * Serves the page of a federation. Its buttons and the model download take the token in its {@link
 * #address}.
 */
public final class FederationPage implements AutoCloseable {

  private final Dashboard dashboard;

  /**
   * Opens a page that anyone who reaches it may read.
   *
   * @param where it listens; port 0 is a free one
   * @throws IOException if it cannot
   */
  public FederationPage(KafkaConnection connection, Topics topics, InetSocketAddress where)
      throws IOException {
    dashboard = new Dashboard(connection, topics, where);
  }

  /** With the token. */
  public String address() {
    return dashboard.address();
  }

  /** Counts a local folder of checkpoints as part of the federation's disk use. */
  public void checkpointsIn(Path folder) {
    dashboard.checkpointsIn(folder);
  }

  /** Shows how a round's version did on test samples, in place of what clients measure. */
  public void measured(ReportedRound round, Score score) {
    dashboard.measured(round, score);
  }

  /** Shows beside that how each client does alone after each of its trainings, by its name. */
  public void alone(Map<String, List<Double>> curves) {
    dashboard.alone(curves);
  }

  /**
   * Writes the page as it stands, with everything in one file.
   *
   * @param facts of the run, in order
   */
  public void freeze(Map<String, String> facts, Path file) throws IOException {
    dashboard.freeze(facts, file);
  }

  @Override
  public void close() {
    dashboard.close();
  }
}
