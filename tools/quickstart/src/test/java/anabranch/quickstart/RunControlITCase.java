// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import anabranch.client.round.Participant;
import anabranch.client.round.ParticipantListener;
import anabranch.client.round.ParticipantSettings;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.GlobalModel;
import anabranch.client.topic.GlobalModelReader;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.local.JobStart;
import anabranch.local.LocalFederation;
import anabranch.local.RemoteControl;
import anabranch.protocol.Topics;
import anabranch.protocol.message.Announcement.State;
import anabranch.protocol.message.RunCommand.Action;
import anabranch.server.dashboard.Dashboard;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelDefinition;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * An operator steers a real job, whose one client adds 1 to every weight and likes the model best
 * after 2 such rounds.
 */
@Timeout(value = 5, unit = TimeUnit.MINUTES)
@Tag("slow")
class RunControlITCase {

  private static final ModelDefinition MODEL = Architecture.MLP.define(Map.of("hidden", "2"));
  private static final float FIRST = MODEL.initialWeights(1).get(0)[0];

  private final Semaphore turns = new Semaphore(0);
  private LocalFederation federation;
  private Participant client;
  private RemoteControl job;
  private GlobalModelReader models;

  private void begin(String... more) throws Exception {
    federation =
        LocalFederation.of(
                Stream.concat(
                        Stream.of(more),
                        Stream.of(
                            "checkpoint.interval=300ms",
                            "cohort.size=1",
                            "round.deadline=10min",
                            "stop.metric=heldOutLoss"))
                    .toArray(String[]::new))
            .model(MODEL::manifest, MODEL.initialWeights(1))
            .shared()
            .start();
    Topics topics = federation.config().topics();
    job = new RemoteControl(federation.connection(), topics);
    models = GlobalModelReader.ofAllBlocks(federation.connection(), topics);
    client =
        new Participant(
            ParticipantSettings.of(topics, federation.connection(), "anna"),
            new Climber(turns),
            ParticipantListener.NONE);
    client.start();
  }

  @AfterEach
  void end() {
    client.close();
    models.close();
    federation.close();
  }

  @Test
  void pauseOutlastsItsJobAndARollbackGoesOnUnderTheNextNumber() throws Exception {
    begin("federation=steered");
    turns.release(6);
    await(State.RUNNING, 6);
    assertThat(job.send(Action.PAUSE, 0)).contains("paused after this round");
    turns.release(100);
    await(State.PAUSED, 7);
    federation.submit(JobStart.PLAIN.at(2).from(federation.stopWithSavepoint()));

    assertThatThrownBy(() -> job.rollBack("1")).hasMessageContaining("only 4, 5, 6, 7, best");
    job.rollBack("4");
    assertThat(height(await(State.PAUSED, 8))).isEqualTo(4);
    assertThat(job.rollBack("best")).contains("version 2 are restored");
    assertThat(await(State.PAUSED, 9).weights().get(0))
        .isEqualTo(models.best().orElseThrow().weights().get(0));

    federation.cancel();
    federation.submit(JobStart.PLAIN);
    assertThat(job.send(Action.STOP_AFTER, 2)).startsWith("paused at version 9");
    job.send(Action.RESUME, 0);
    assertThat(height(await(State.FINISHED, 11))).isEqualTo(4);
    turns.drainPermits();
    assertThat(job.send(Action.LIMIT, 0)).startsWith("running");
    job.send(Action.FINISH, 0);
    turns.release(100);
    assertThat(await(State.FINISHED, 12).announcement().stateReason()).contains("an operator");
  }

  @ParameterizedTest
  @CsvSource({
    "target, 1, 2, version 1 has reached",
    "patience, 3, 6, no improvement on version 2",
    "after, 1s, 1, stop.after has elapsed"
  })
  @Tag("full")
  void runEndsByItselfAndLeavesItsLastVersionWhole(
      String key, String value, long version, String reason) throws Exception {
    begin(
        "federation=stop-" + key, "downlink.preset=dense-f32", "stop.%s=%s".formatted(key, value));
    while (!turns.hasQueuedThreads()) {
      Thread.sleep(50);
    }
    Thread.sleep(1_000);
    turns.release(100);

    assertThat(await(State.FINISHED, version).announcement().stateReason()).contains(reason);
    while (!models.newest(Duration.ofMillis(100)).orElseThrow().announcement().blocks().stream()
        .allMatch(block -> block.isWhole() && block.version() > 0)) {
      federation.requireHealth();
    }
  }

  @Test
  void pageObeysItsTokenAloneAndNoWordOfAClientEndsItsScript(@TempDir Path folder)
      throws Exception {
    begin("federation=paged");
    turns.release();
    await(State.RUNNING, 1);
    try (Dashboard page =
        new Dashboard(
            federation.connection(),
            federation.config().topics(),
            new InetSocketAddress("localhost", 0))) {
      URI address = URI.create(page.address());

      assertThat(post(address, "/finish", "guessed")).contains("requires the access token");
      assertThat(post(address, "/pause", address.getFragment()))
          .contains("paused after this round");
      while (!post(address, "/state/0", "").contains("evil")) {
        Thread.sleep(50);
      }
      page.freeze(Map.of(), folder.resolve("page.html"));
      assertThat(folder.resolve("page.html"))
          .content(StandardCharsets.UTF_8)
          .contains("evil")
          .doesNotContain("</script>evil", address.getFragment());
    }
  }

  private static String post(URI page, String path, String token) throws Exception {
    return HttpClient.newHttpClient()
        .send(
            HttpRequest.newBuilder(page.resolve(path))
                .header("Authorization", "Bearer " + token)
                .POST(HttpRequest.BodyPublishers.noBody())
                .build(),
            HttpResponse.BodyHandlers.ofString())
        .body();
  }

  private GlobalModel await(State state, long version) throws InterruptedException {
    try (AnnouncementReader plans =
        new AnnouncementReader(federation.connection(), federation.config().topics())) {
      while (plans.poll(Duration.ofMillis(100)).stream()
          .noneMatch(news -> news.state() == state && news.modelVersion() == version)) {
        federation.requireHealth();
      }
    }
    try (GlobalModelReader anew =
        GlobalModelReader.ofAllBlocks(federation.connection(), federation.config().topics())) {
      return anew.newest(Duration.ZERO).orElseThrow();
    }
  }

  private static int height(GlobalModel model) {
    return Math.round(model.weights().get(0)[0] - FIRST);
  }

  private record Climber(Semaphore turns) implements LocalTrainer {
    @Override
    public long samples() {
      return 1;
    }

    @Override
    public TrainingResult train(TrainingTask task) throws InterruptedException {
      turns.acquire();
      Map<Integer, float[]> blocks = task.ofBlocks(block -> task.weights().get(block).clone());
      blocks.forEach((block, weights) -> task.parameters(block).forEach(i -> weights[i]++));
      return new TrainingResult(
          blocks,
          1,
          Map.of(
              "heldOutLoss",
              Math.abs(Math.rint(task.weights().get(0)[0] - FIRST) - 2),
              "</script>evil",
              0.0));
    }
  }
}
