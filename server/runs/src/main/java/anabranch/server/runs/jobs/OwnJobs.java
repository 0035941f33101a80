// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.jobs;

import anabranch.server.flink.FlinkRest;
import anabranch.server.runs.host.RunJobs;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.apache.flink.api.common.JobID;

/**
 * Tells a run's jobs from the others on a Flink cluster. Their ids begin with the run's uid. A name
 * would not do, because other installations and restored backups repeat it.
 */
record OwnJobs(FlinkRest flink, RunJobs.Owner run) {

  /** Flink refuses an id that it has had before. */
  String newId() {
    return run.uid() + new JobID().toHexString().substring(run.uid().length());
  }

  /**
   * @param mounted the run's directory, if this machine can read it
   */
  Optional<String> newest(Optional<Path> mounted) throws IOException {
    List<JsonNode> jobs = new ArrayList<>();
    flink.get("/jobs/overview", "jobs").path("jobs").forEach(jobs::add);
    jobs.sort(Comparator.comparingLong(job -> -job.path("start-time").asLong()));
    for (JsonNode job : jobs) {
      String id = job.path("jid").asText();
      if (id.startsWith(run.uid())
          || run.legacy() != null
              && job.path("name").asText().equals("anabranch: " + run.federation())
              && isLegacyJob(id, mounted)) {
        return Optional.of(id);
      }
    }
    return Optional.empty();
  }

  /**
   * Releases 0.3 and 0.4 left the id to Flink. Such a job is the run's if it is younger than the
   * run, and uses its brokers or its directory.
   */
  private boolean isLegacyJob(String id, Optional<Path> mounted) throws IOException {
    JsonNode details = flink.get("/jobs/" + id, "start-time");
    // Ages can be compared even if the two clocks differ.
    long age = details.path("now").asLong() - details.path("start-time").asLong();
    if (age > Duration.between(run.legacy().submittedAt(), Instant.now()).toMillis()) {
      return false;
    }
    if (details.path("state").asText().equals("INITIALIZING")) {
      throw new IOException(
          "Flink is still starting job %s, which may be this run's".formatted(id));
    }
    JsonNode settings = flink.get("/jobs/" + id + "/config").at("/execution-config/user-config");
    return settings.path("kafka.bootstrap-servers").asText().equals(run.legacy().brokers())
        || mounted
            .filter(path -> Files.exists(path.resolve("checkpoints").resolve(id)))
            .isPresent();
  }
}
