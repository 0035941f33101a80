// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.jobs;

import anabranch.job.config.FederationConfig;
import anabranch.kafka.topics.TopicSetup;
import anabranch.local.LocalFederation;
import anabranch.local.LocalFlink;
import anabranch.protocol.Topic;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.host.RunSettings;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.apache.flink.util.FileUtils;

/**
 * Runs the job once on topics of its own, without sites. A JVM's first job takes several seconds
 * longer than later ones, mostly to start Flink and to load classes.
 */
final class WarmUpJob {
  private static final Duration POLL = Duration.ofMillis(250);
  private static final Duration PATIENCE = Duration.ofMinutes(1);
  private static final List<Segmenter.BlockShape> MODEL =
      List.of(
          new Segmenter.BlockShape(
              "model", List.of(new Segmenter.TensorShape("weight", List.of(1), Role.PARAMETER))));

  private WarmUpJob() {}

  /** Leaves neither topics nor the folder behind. */
  static void run(RunJobs jobs, Map<String, String> settings, Path folder) throws Exception {
    FederationConfig config = RunSettings.load(settings);
    // A server that was killed may have left them.
    delete(config, folder);
    try {
      LocalFederation.of(servers -> config)
          .on(config.kafka().bootstrapServers())
          .model(
              ring -> Segmenter.manifest("warm-up", Map.of(), ring, MODEL), List.of(new float[1]))
          .prepare()
          .close();
      runUntilCheckpoint(jobs, settings, folder);
    } finally {
      delete(config, folder);
    }
  }

  /** A job without sites announces nothing, but a checkpoint passes through every operator. */
  private static void runUntilCheckpoint(RunJobs jobs, Map<String, String> settings, Path folder)
      throws Exception {
    var owner =
        new RunJobs.Owner(settings.get("federation"), "", folder.resolve("checkpoints"), null);
    try (RunJobs.Job job = jobs.start(settings, owner, false)) {
      long deadline = System.nanoTime() + PATIENCE.toNanos();
      while (LocalFlink.newestCheckpoint(folder).isEmpty() && System.nanoTime() - deadline < 0) {
        Thread.sleep(POLL.toMillis());
        job.status();
        job.requireHealth();
      }
    }
  }

  private static void delete(FederationConfig config, Path folder) {
    FileUtils.deleteDirectoryQuietly(folder.toFile());
    Map<String, String> client = new HashMap<>(config.kafka().properties());
    client.put("bootstrap.servers", config.kafka().bootstrapServers());
    try (TopicSetup setup = TopicSetup.connect(client)) {
      setup.deleteNamed(Stream.of(Topic.values()).map(config.topics()::of).toList());
    }
  }
}
