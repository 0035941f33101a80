// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.protocol.Internal;
import anabranch.server.runs.store.Run;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Optional;

/**
 * The sites and unmasking servers, as the queue reaches them. Only the manager's thread calls this.
 * The methods that throw {@link IOException} may wait for the brokers, and the others never wait.
 */
@Internal
public interface Members {
  /**
   * The state of a run's key agreement.
   *
   * @param group null until one is chosen, and for a run without masks
   * @param awaited what is missing; empty if nothing is
   */
  record Keys(String group, String awaited) {
    public static final Keys NOT_NEEDED = new Keys(null, "");
  }

  /** Reads the roster and the newest reports, also of members that only these runs have named. */
  void refresh(List<Run> runs) throws IOException;

  /** Gives a run's current members access, and advances its key agreement. */
  Keys admit(Run run) throws IOException;

  Member site(String name);

  Outbox report(String member);

  Optional<Inbox.Group> group(String id);

  /** The members whose inboxes are kept current. */
  Collection<String> addressed();

  /** Writes a member's inbox if it has changed, and returns whether it has. */
  boolean send(String member, Inbox inbox) throws IOException;

  /** Deletes a run's topics and rights. */
  void release(Run run) throws IOException;
}
