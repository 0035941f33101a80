// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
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
    Integer statistics) {}
