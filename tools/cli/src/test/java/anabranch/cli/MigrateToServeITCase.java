// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.kafka.broker.FreePort;
import anabranch.protocol.Topics;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.Plan;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A federation moves from another cluster to {@code serve} and keeps its name. */
@Tag("endurance")
@Tag("full")
class MigrateToServeITCase {
  @TempDir Path directory;

  private final String servers = "localhost:" + FreePort.find();
  private final StringWriter output = new StringWriter();
  private LegacyFixture old;

  @Test
  @Timeout(300)
  void serveOpensTheInterruptedRoundAgain() throws Exception {
    old = LegacyFixture.open("staged", directory);
    String state = "--state=" + directory.resolve("serve");
    Path savepoint = directory.resolve("savepoint");

    Thread broker = start("serve", "--port=0", state, "--without-job");
    try {
      awaitOutput(broker, "broker ");
      int exitCode =
          execute(
              "migrate",
              "federation",
              "--from=staged",
              "--from-servers=" + LegacyFixture.kafka().bootstrapServers(),
              "--savepoint=" + old.file("checkpoint"),
              "--output=" + savepoint);
      assertThat(exitCode).as(output.toString()).isZero();
    } finally {
      stop(broker);
    }

    Thread serve = start("serve", "--port=0", state, "--from-checkpoint=" + savepoint);
    try {
      awaitOutput(serve, "web UI");
      Plan plan = null;
      try (AnnouncementReader plans =
          new AnnouncementReader(new KafkaConnection(servers), new Topics("staged"))) {
        while (plan == null) {
          assertThat(serve.isAlive()).as(output.toString()).isTrue();
          for (Announcement announcement : plans.poll(Duration.ofMillis(200))) {
            plan = announcement.plan();
          }
        }
      }
      // Round 10 of reference-rounds.txt, with the clients that were registered.
      assertThat(plan.round()).isEqualTo(10);
      assertThat(plan.assignment().stage()).isEqualTo(2);
      assertThat(plan.assignment().lambda()).isEqualTo(0.3400000000000001);
      assertThat(plan.cohort()).containsExactly("site-0", "site-1", "site-2");
    } finally {
      stop(serve);
    }
  }

  private int execute(String... arguments) {
    List<String> all = new ArrayList<>(List.of(arguments));
    all.add("--config=" + old.file("federation.yaml"));
    all.add("--set=kafka.bootstrap-servers=" + servers);
    PrintWriter out = new PrintWriter(output, true);
    return Anabranch.commandLine().setOut(out).setErr(out).execute(all.toArray(String[]::new));
  }

  private Thread start(String... arguments) {
    Thread thread = new Thread(() -> execute(arguments), "serve");
    thread.start();
    return thread;
  }

  private void awaitOutput(Thread command, String text) throws InterruptedException {
    while (!output.toString().contains(text)) {
      assertThat(command.isAlive()).as(output.toString()).isTrue();
      Thread.sleep(50);
    }
  }

  private static void stop(Thread command) throws InterruptedException {
    command.interrupt();
    command.join();
  }
}
