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
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.Submission;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;

/** Turns a researcher's upload into one queued run, or into none. */
final class RemoteSubmissions {

  private record Request(String upload, String sha256) {}

  private final RunQueue queue;
  private final RunIntake intake;
  private final RunStore store;
  private final Uploads uploads;
  private final RunHost host;

  /** The newest run of each submitter and upload. Null until the store has been read. */
  private Map<List<String>, Integer> runIds;

  RemoteSubmissions(
      RunQueue queue, RunIntake intake, RunStore store, Uploads uploads, RunHost host) {
    this.queue = queue;
    this.intake = intake;
    this.store = store;
    this.uploads = uploads;
    this.host = host;
  }

  /** Reading all runs for each submission would make every question slower than the last. */
  private synchronized Map<List<String>, Integer> runIds() throws IOException {
    if (runIds == null) {
      Map<List<String>, Integer> found = new ConcurrentHashMap<>();
      for (Run run : store.all(warning -> {})) {
        RunDefinition.Origin origin = run.definition().origin();
        if (origin != null && origin.upload() != null) {
          found.put(List.of(origin.submitter(), origin.upload()), run.id());
        }
      }
      runIds = found;
    }
    return runIds;
  }

  private boolean isQueued(int id) throws IOException {
    try {
      return !store.get(id).isTentative();
    } catch (IllegalArgumentException e) {
      // It has been deleted.
      return false;
    }
  }

  /** What a submission would become. The researcher needs that to build the initial model. */
  Map<String, Object> preview(Researcher researcher, byte[] body)
      throws IOException, ConfigException {
    Documents.decode("the request", body, Labels.class).check();
    RunAdmission.Draft draft =
        intake.preview(Documents.decode("the request", body, Submission.class), researcher);
    Map<String, Object> answer = new HashMap<>(draft.summary());
    answer.put("maxBytes", researcher.maxBytes());
    return answer;
  }

  /** A repeated request gets the run of the first, also after a restart of the server. */
  Map<String, Object> submit(Researcher researcher, byte[] body)
      throws IOException, ConfigException {
    Request request = Documents.decode("the request", body, Request.class);
    Problems.require(
        String.valueOf(request.upload()).matches(ResearcherRoutes.UPLOAD_ID), "unknown upload");
    List<String> origin = List.of(researcher.name(), request.upload());
    Integer earlier = runIds().get(origin);
    if (earlier != null && isQueued(earlier)) {
      return Map.of("id", earlier, "warnings", List.of());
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
      runIds().put(origin, id);
      Topics topics = new Topics(admitted.run().federation());
      if (!admitted.run().sharesJob()) {
        publishAndEnqueue(queue, id, () -> upload.publish(host.admin(), topics));
      }
      return Map.of("id", id, "warnings", admitted.warnings());
    } finally {
      // A server that is stopping keeps it for the repeated request.
      if (!queue.isClosed()) {
        Files.deleteIfExists(file);
      }
    }
  }

  interface Publication {
    void write() throws IOException;
  }

  /**
   * Deletes the run if that fails. A run that somebody stops loses its topics, for which the writer
   * would wait for minutes, so the writer has a thread of its own that is then interrupted.
   */
  static void publishAndEnqueue(RunQueue queue, int id, Publication publication)
      throws IOException {
    CompletableFuture<String> interruption = queue.interruptionOf(id);
    CompletableFuture<Exception> failure = new CompletableFuture<>();
    Thread writer =
        new Thread(
            () -> {
              try {
                publication.write();
                queue.enqueue(id);
                failure.complete(null);
              } catch (IOException | RuntimeException e) {
                failure.complete(e);
              } finally {
                failure.complete(new IOException("the model's publication has failed"));
              }
            },
            "publish-run-" + id);
    writer.setDaemon(true);
    writer.start();
    try {
      CompletableFuture.anyOf(interruption, failure).get();
    } catch (InterruptedException | ExecutionException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while run %d was published".formatted(id));
    } finally {
      if (!failure.isDone()) {
        writer.interrupt();
      }
    }
    Problems.require(!interruption.isDone(), "%s", interruption.getNow(""));
    Exception problem = failure.join();
    if (problem != null) {
      queue.delete(id, Researcher.SERVER);
      RunIntake.failIfSlow(problem);
      if (problem instanceof RuntimeException unchecked) {
        throw unchecked;
      }
      throw (IOException) problem;
    }
  }
}
