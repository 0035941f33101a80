// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import anabranch.protocol.Internal;
import anabranch.protocol.Topics;
import com.sun.net.httpserver.HttpExchange;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;

/** What the dashboard needs of the run manager. */
@Internal
public interface RunSource {
  /** The audit record's name for whoever has the dashboard's token or the source's own. */
  String OPERATOR = "operator";

  /** Its name for whoever has shown no valid token. No researcher can have it. */
  String ANONYMOUS = "(anonymous)";

  /** An HTTP status with a body. */
  record Answer(int status, String json) {}

  /**
   * Where a run's page gets its data.
   *
   * @param isLive whether the topics have the newest state; otherwise the files have
   * @param trains false for statistics and evaluations, whose model is of no use
   * @param models the stored ones, by names such as {@code best}
   */
  record Location(
      Topics topics, boolean isLive, boolean trains, Path reports, Map<String, Path> models) {}

  /**
   * Answers a request below {@code /runs/}. The source itself must authorize a POST. The dashboard
   * has authorized any other request.
   *
   * @param who has sent it, for the audit record
   */
  Answer answer(String route, HttpExchange request, String who);

  /** Whether the request has the source's own token, which permits reading too. */
  boolean isOperator(HttpExchange request);

  /** Whether the server has a run or a standing site. */
  boolean isInUse();

  /**
   * @throws IllegalArgumentException if there is no such run
   */
  Location locate(int run) throws IOException;

  /** Adds a reader of a model or of reports to the audit record, before those are sent. */
  void recordDownload(int run, String what, String who) throws IOException;

  /** Adds a refused request to the audit record. */
  void recordRefusal(String who, HttpExchange request, String why);

  /** Ends a run for good. */
  void stop(int run) throws IOException;

  /**
   * @throws IllegalArgumentException unless the run is paused, suspended or refused
   */
  void resume(int run) throws IOException;
}
