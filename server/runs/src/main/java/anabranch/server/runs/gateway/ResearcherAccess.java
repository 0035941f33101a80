// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import anabranch.kafka.security.Role;
import anabranch.protocol.Internal;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStorage;
import anabranch.server.runs.store.RunStore;
import java.io.IOException;
import java.util.List;

/** Decides which runs a researcher or viewer may see and change. */
@Internal
public record ResearcherAccess(RunStorage store) {
  /** A request that the role does not permit. */
  public static final class ForbiddenException extends Exception {
    private static final long serialVersionUID = 1L;

    ForbiddenException(String message, Object... values) {
      super(message.formatted(values));
    }
  }

  /** Only the audit record tells it from a missing run. */
  static final class HiddenException extends IllegalArgumentException {
    private static final long serialVersionUID = 1L;

    HiddenException(int id) {
      super(RunStore.missing(id).getMessage());
    }
  }

  public List<Run> visible(Researcher who) throws IOException {
    return store.all(warning -> {}).stream().filter(who::sees).toList();
  }

  /** A run outside the researcher's sites looks like one that does not exist. */
  public Run visible(Researcher who, int id) throws IOException {
    Run run = store.get(id);
    if (!who.sees(run)) {
      throw new HiddenException(id);
    }
    return run;
  }

  /** Returns a run that they may stop, resume and delete. */
  public Run owned(Researcher who, int id) throws IOException, ForbiddenException {
    Run run = visible(who, id);
    requireWriter(who);
    if (!who.owns(run)) {
      throw new ForbiddenException(
          "run %d was submitted by %s, and you can change only your own runs",
          id, run.definition().submitter());
    }
    return run;
  }

  static void requireWriter(Researcher who) throws ForbiddenException {
    if (who.role() != Role.RESEARCHER) {
      throw new ForbiddenException("%s is a viewer, and can only read", who.name());
    }
  }
}
