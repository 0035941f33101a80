// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import anabranch.protocol.message.ProtocolVersion;
import java.util.List;
import java.util.Map;

/**
 * A request for a run.
 *
 * @param task {@code training}, {@code statistics}, {@code evaluation} or {@code analysis}
 * @param input data for the sites, such as the columns to summarize; or null
 * @param app the app's name
 * @param archive its code, which the server never unpacks or runs
 * @param signatures of reviewers, which sites verify
 * @param sites empty for all enrolled sites
 * @param from the result that the initial weights come from, or null
 * @param statistics the run whose result is the input, or null
 * @param protocol of the submitter's package; 0 up to release 0.5
 * @param sharesJob whether no model follows, because the run is to use the shared job of its sites
 * @param shapes of the model, for {@code encoding.preset: auto}; null otherwise, and in a preview
 */
@Internal
public record Submission(
    String task,
    byte[] input,
    String app,
    byte[] archive,
    List<String> signatures,
    List<String> sites,
    Map<String, String> settings,
    String from,
    Integer statistics,
    int protocol,
    boolean sharesJob,
    String shapes) {

  /** A run with a job of its own. */
  public Submission(
      String task,
      byte[] input,
      String app,
      byte[] archive,
      List<String> signatures,
      List<String> sites,
      Map<String, String> settings,
      String from,
      Integer statistics,
      int protocol) {
    this(
        task,
        input,
        app,
        archive,
        signatures,
        sites,
        settings,
        from,
        statistics,
        protocol,
        false,
        null);
  }

  /**
   * Sites check their questions too. Refusing here tells the submitter before any site is asked.
   */
  public void requireCurrent() {
    if (protocol != ProtocolVersion.CURRENT) {
      throw new OutdatedException(
          protocol < ProtocolVersion.CURRENT
              ? "this anabranch package is older than the server: upgrade the package, and submit again"
              : "the server is older than this anabranch package: ask the operator to upgrade it");
    }
  }
}
