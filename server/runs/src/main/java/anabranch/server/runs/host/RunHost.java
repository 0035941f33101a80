// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.host;

import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Internal;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * The clusters on which runs take place.
 *
 * @param settings the keys that the server's configuration states
 * @param admin a connection that may create topics and ACLs
 * @param hasLogins whether the broker is a secured {@code serve}, which knows each member's role
 * @param openers the names of the unmasking servers on any other broker
 * @param jobKey the file with the key of protected runs, as the TaskManagers see it too; or null
 * @param maxRuns how many runs may have a job at a time
 * @param release the server's version
 */
@Internal
public record RunHost(
    Map<String, String> settings,
    KafkaConnection admin,
    boolean hasLogins,
    List<String> openers,
    RunJobs jobs,
    Path jobKey,
    int maxRuns,
    String release) {
  /** Omits the secrets. */
  @Override
  public String toString() {
    return admin.bootstrapServers();
  }
}
