// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import anabranch.protocol.Internal;
import anabranch.server.runs.audit.Abridged;
import anabranch.server.runs.audit.AuditLog;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStorage;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Adds what each run asks for to the audit record, which outlasts the run. */
@Internal
public record AuditedRuns(RunStorage store, AuditLog audit) {
  private static final Logger LOG = LoggerFactory.getLogger(AuditedRuns.class);
  private static final int MAX_DETAIL_BYTES = 4 << 10;

  void recordSubmission(Run run) throws IOException {
    RunDefinition fixed = run.definition();
    audit.append(List.of(entry(run, fixed.submitter(), "submitted", fixed.summary())));
  }

  /** For the runs of releases 0.3 and 0.4. A failure is made up for before a run is deleted. */
  void describeAll() {
    try {
      describe(store.all(warning -> {}));
    } catch (IOException e) {
      LOG.warn("The audit record lacks what older runs have asked for: {}", e.getMessage());
    }
  }

  /** Call this before a run is deleted. */
  public void describe(int id) throws IOException {
    describe(List.of(store.get(id)));
  }

  private void describe(List<Run> runs) throws IOException {
    List<AuditLog.Entry> entries = new ArrayList<>();
    for (Run run : runs) {
      RunDefinition fixed = run.definition();
      if (!audit.has(event(run))) {
        String detail =
            "submitted by %s on %s: %s"
                .formatted(fixed.submitter(), fixed.submittedAt(), fixed.summary());
        entries.add(entry(run, Researcher.SERVER, "described", detail));
      }
    }
    audit.recordOnce(entries);
  }

  private AuditLog.Entry entry(Run run, String who, String action, String detail)
      throws IOException {
    return new AuditLog.Entry(
        Instant.now().toString(),
        who,
        action,
        run.id(),
        null,
        Abridged.text(detail, MAX_DETAIL_BYTES),
        event(run),
        null,
        RunQuestion.of(run, new RunSources(store)));
  }

  private static String event(Run run) {
    return "asked " + run.definition().uid();
  }
}
