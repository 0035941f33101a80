// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.invitation.Invitation;
import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.message.Outcome;
import anabranch.protocol.message.Plan;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.flink.util.FileUtils;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Follows docs/backup.md on a real {@code serve}, and then starts one site twice. */
@Tag("slow")
@Tag("manual")
class BackupITCase {
  private static final Path PAGE = Path.of("../../docs/backup.md");

  @TempDir Path folder;
  private OperatedServe serve;
  private final List<Site> sites = new CopyOnWriteArrayList<>();

  /** Adds 1 to each weight, in the rounds up to {@code lastRound}. */
  private final class Site implements LocalTrainer, ParticipantListener {
    private final List<Long> planIds = new CopyOnWriteArrayList<>();
    private final List<Long> folded = new CopyOnWriteArrayList<>();
    private final BlockingQueue<Throwable> failures = new LinkedBlockingQueue<>();
    private final BlockingQueue<Long> drawn = new LinkedBlockingQueue<>();
    private final Participant participant;
    private volatile long lastRound;

    Site(ParticipantSettings settings, String state, long lastRound) {
      this.lastRound = lastRound;
      participant = new Participant(settings.withState(folder.resolve(state)), this, this);
      sites.add(this);
      participant.start();
    }

    @Override
    public long samples() {
      return 10;
    }

    @Override
    public TrainingResult train(TrainingTask task) throws InterruptedException {
      while (task.round() > lastRound) {
        Thread.sleep(20);
      }
      float[] weights = new float[3];
      Arrays.fill(weights, task.weights().get(0)[0] + 1);
      return new TrainingResult(Map.of(0, weights), 10, Map.of());
    }

    @Override
    public void drawn(Plan plan) {
      planIds.add(plan.planId());
      drawn.add(plan.round());
    }

    @Override
    public void receipt(long round, Optional<Outcome> outcome) {
      if (outcome.equals(Optional.of(Outcome.FOLDED))) {
        folded.add(round);
      }
    }

    @Override
    public void stopped(Throwable cause) {
      failures.add(cause);
    }

    void awaitRound(long round) throws InterruptedException {
      long newest = 0;
      while (newest != round) {
        newest = drawn.take();
      }
    }
  }

  @AfterEach
  void stop() throws InterruptedException {
    sites.forEach(site -> site.participant.close());
    serve.stop();
  }

  /** The page's first command that starts with these words. */
  private static String line(String start) throws IOException {
    return Files.readAllLines(PAGE).stream()
        .map(String::strip)
        .filter(each -> each.startsWith(start))
        .findFirst()
        .orElseThrow();
  }

  /** That command's arguments. */
  private static List<String> step(String start) throws IOException {
    List<String> words = List.of(line(start).split(" "));
    return words.subList(1, words.size());
  }

  private void copy(String start) throws Exception {
    String line = line(start).replace("runs/default", "state").replace("/default", "/state");
    ProcessBuilder command =
        new ProcessBuilder("sh", "-c", line).directory(folder.toFile()).inheritIO();
    assertThat(command.start().waitFor()).isZero();
  }

  @Test
  @Timeout(300)
  void runContinuesFromTheBackupAndSitesKeepTheirState() throws Exception {
    serve =
        new OperatedServe(
            folder,
            "auth: signed",
            "cohort.size: 2",
            "cohort.min-available: 2",
            "round.quorum: 2",
            "round.limit: 5",
            "round.deadline: 1h");
    serve.start();
    ParticipantSettings anna = Invitation.read(serve.invite("anna")).settings();
    ParticipantSettings bert = Invitation.read(serve.invite("bert")).settings();
    OperatedServe.publish(serve.operator());
    Site running = new Site(anna, "anna", Long.MAX_VALUE);
    Site stopped = new Site(bert, "bert", 1);
    stopped.awaitRound(2);
    serve.stop();
    copy("mkdir backup");

    serve.start();
    stopped.lastRound = 3;
    stopped.awaitRound(4);
    serve.stop();
    stopped.participant.close();

    FileUtils.deleteDirectory(serve.state.toFile());
    copy("cp -a backup");
    serve.start(step("anabranch serve --without-job").get(1));
    assertThat(serve.refusal("mark-restored", "--last-round=1")).contains("has reached round 2");
    assertThat(serve.run(step("anabranch mark-restored").toArray(String[]::new)))
        .contains("The backup has version 1", "round 13");
    serve.stop();
    serve.start(step("anabranch serve --rewind").get(1));
    Site returned = new Site(bert, "bert", 13);
    returned.awaitRound(14);
    assertThat(returned.folded).containsExactly(13L);
    assertThat(returned.planIds).doesNotContainAnyElementsOf(stopped.planIds);
    assertThat(OperatedServe.model(anna).weights().get(0)).containsExactly(2, 2, 2);
    assertThat(folder.toFile().list()).noneMatch(name -> name.contains("earlier"));
    assertThat(serve.output()).doesNotContain("two processes");

    // A second process joins as bert and answers round 14, which the first is still training.
    Site second = new Site(bert, "bert-2", 14);
    second.awaitRound(15);
    returned.lastRound = Long.MAX_VALUE;
    assertThat(returned.failures.take()).hasMessageContaining("another process has joined");
    assertThat(returned.folded).containsExactly(13L);
    second.lastRound = Long.MAX_VALUE;
    serve.await("bert: two processes have used this name");
    serve.await("finished");
    assertThat(OperatedServe.model(anna).weights().get(0)).containsExactly(5, 5, 5);
    assertThat(second.failures).isEmpty();
    assertThat(running.failures).isEmpty();
  }
}
