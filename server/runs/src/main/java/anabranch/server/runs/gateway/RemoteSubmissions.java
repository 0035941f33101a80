// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.gateway;

import anabranch.job.config.ConfigException;
import anabranch.protocol.Topics;
import anabranch.server.runs.admission.RunAdmission;
import anabranch.server.runs.admission.RunIntake;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.queue.RunQueue;
import anabranch.server.runs.store.Documents;
import anabranch.server.runs.store.Labels;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.Submission;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/** Turns a researcher's upload into one queued run, or into none. */
record RemoteSubmissions(
    RunQueue queue, RunIntake intake, RunStore store, Uploads uploads, RunHost host) {

  private record Request(String upload, String sha256) {}

  /** What a submission would become. The researcher needs that to build the initial model. */
  Map<String, Object> preview(Researcher researcher, byte[] body)
      throws IOException, ConfigException {
    Documents.decode("the request", body, Labels.class).check();
    RunAdmission.Draft draft =
        intake.preview(Documents.decode("the request", body, Submission.class), researcher);
    return Map.of(
        "sites", draft.sites(),
        "settings", draft.settings(),
        "effective", draft.effective(),
        "maxBytes", researcher.maxBytes());
  }

  /** A repeated request gets the run of the first, also after a restart of the server. */
  Map<String, Object> submit(Researcher researcher, byte[] body)
      throws IOException, ConfigException {
    Request request = Documents.decode("the request", body, Request.class);
    Problems.require(
        String.valueOf(request.upload()).matches(ResearcherRoutes.UPLOAD_ID), "unknown upload");
    for (Run run : store.all(warning -> {})) {
      if (researcher.owns(run)
          && !run.isTentative()
          && request.upload().equals(run.definition().origin().upload())) {
        return Map.of("id", run.id(), "warnings", List.of());
      }
    }
    Path file = uploads.complete(researcher, request.upload(), request.sha256());
    try (UploadedRun upload = new UploadedRun(file)) {
      RunAdmission.Admitted admitted =
          intake.submit(
              upload.request(Submission.class),
              upload.request(Labels.class),
              researcher,
              request.upload());
      int id = admitted.run().id();
      try {
        upload.publish(host.admin(), new Topics(admitted.run().federation()));
        queue.enqueue(id);
      } catch (IOException | RuntimeException e) {
        queue.delete(id, Researcher.SERVER);
        throw e;
      }
      return Map.of("id", id, "warnings", admitted.warnings());
    } finally {
      // A server that is stopping keeps it for the repeated request.
      if (!queue.isClosed()) {
        Files.deleteIfExists(file);
      }
    }
  }
}
