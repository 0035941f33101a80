// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.topic.KafkaConnection;
import anabranch.job.sums.SumsJob;
import anabranch.protocol.message.ProtocolVersion;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunJobs;
import anabranch.server.runs.queue.RunQueue;
import anabranch.server.runs.store.Labels;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStatus;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.Submission;
import anabranch.server.runs.store.TestRuns;
import java.io.OutputStream;
import java.io.PrintWriter;
import java.io.Writer;
import java.lang.management.ManagementFactory;
import java.lang.management.MonitorInfo;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** A request that waits for a broker, a file or Flink leaves the manager's lock to others. */
@Tag("slow")
class RequestsAndLockTest {
  private static final Submission REQUEST =
      new Submission(
          "training",
          null,
          "risk",
          new byte[0],
          List.of(),
          List.of(),
          Map.of(),
          null,
          null,
          ProtocolVersion.CURRENT);

  @TempDir Path folder;
  private ServerSocket silentBroker;
  private RunStore store;
  private RunManager manager;
  private final List<String> locksWhileAskingFlink = new ArrayList<>();

  @BeforeEach
  void startManagerWithASuspendedRun() throws Exception {
    silentBroker = new ServerSocket(0, 50, InetAddress.getByName("127.0.0.1"));
    silentBroker.setSoTimeout(120_000);
    String address = "127.0.0.1:" + silentBroker.getLocalPort();
    store = new RunStore(folder.resolve(RunStore.NAME));
    Run run = TestRuns.store(store, 1, List.of("north", "south"), Map.of());
    store.saveStatus(TestRuns.suspended(run, Reason.Code.SITES_LOST, null));
    Map<String, String> server = new HashMap<>(TestRuns.SERVER);
    server.put("kafka.bootstrap-servers", address);
    Files.writeString(folder.resolve("secret"), "a");
    server.put("kafka.properties.client.rack", "${file:%s}".formatted(folder.resolve("secret")));
    RunJobs jobs =
        new RunJobs() {
          @Override
          public Job start(Map<String, String> settings, Owner run, boolean hasBegun) {
            throw new AssertionError("the manager's thread is not running");
          }

          @Override
          public Job startShared(Map<String, String> settings, Owner owner, SumsJob job) {
            throw new AssertionError("the manager's thread is not running");
          }

          @Override
          public void cancel(Owner run) {}

          @Override
          public void startNextFrom(String savepoint, Owner run) {
            locksWhileAskingFlink.addAll(locksOf(Thread.currentThread()));
          }
        };
    KafkaConnection admin = new KafkaConnection(address);
    RunHost host = new RunHost(server, admin, false, List.of(), jobs, null, 1, "test");
    manager = new RunManager(store, host, new PrintWriter(Writer.nullWriter()));
  }

  @AfterEach
  void stop() throws Exception {
    silentBroker.close();
    manager.close();
  }

  private static List<String> locksOf(Thread thread) {
    var info = ManagementFactory.getThreadMXBean().dumpAllThreads(true, false);
    return Stream.of(info)
        .filter(each -> each.getThreadName().equals(thread.getName()))
        .flatMap(each -> Stream.of(each.getLockedMonitors()))
        .map(MonitorInfo::getClassName)
        .toList();
  }

  private static Thread start(Callable<?> request) {
    Thread thread = new Thread(new FutureTask<>(request), "request-" + System.nanoTime());
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  private void stopsARunWhileTheBrokerIsSilentTo(Callable<?> request) throws Exception {
    Thread thread = start(request);
    try (Socket unanswered = silentBroker.accept()) {
      assertThat(unanswered.getInputStream().read()).isNotNegative();
      assertThat(locksOf(thread)).doesNotContain(RunQueue.class.getName());
      manager.queue().stop(1, Researcher.OPERATOR);
      assertThat(store.get(1).status().state()).isEqualTo(RunStatus.State.STOPPED);
    } finally {
      thread.interrupt();
      thread.join();
    }
  }

  @Test
  void previewWaitsForTheBrokerAlone() throws Exception {
    stopsARunWhileTheBrokerIsSilentTo(() -> manager.intake().preview(REQUEST, null));
  }

  @Test
  void submissionWaitsForTheBrokerAlone() throws Exception {
    stopsARunWhileTheBrokerIsSilentTo(
        () -> manager.intake().submit(REQUEST, new Labels(null, null), null, null));
  }

  @Test
  void questionAboutMembersWaitsForTheBrokerAlone() throws Exception {
    stopsARunWhileTheBrokerIsSilentTo(() -> manager.intake().members(REQUEST, null));
  }

  @Test
  void stepWaitsForTheBrokerAlone() throws Exception {
    stopsARunWhileTheBrokerIsSilentTo(() -> manager.queue().step());
  }

  @Test
  void resumptionWaitsForFlinkAlone() throws Exception {
    manager.queue().resume(1, List.of(), "s3://bucket/savepoint", null);

    assertThat(locksWhileAskingFlink).doesNotContain(RunQueue.class.getName());
    assertThat(store.get(1).status().state()).isEqualTo(RunStatus.State.QUEUED);
  }

  @Test
  @DisabledOnOs(OS.WINDOWS)
  void resumptionWaitsForAFileAloneAndDoesNotUndoAStop() throws Exception {
    Path secret = folder.resolve("secret");
    Files.delete(secret);
    assertThat(new ProcessBuilder("mkfifo", secret.toString()).start().waitFor()).isZero();
    Thread thread =
        start(() -> {
          manager.queue().resume(1, List.of("south"), null, null);
          return null;
        });
    // This returns once the request has opened the pipe.
    try (OutputStream pipe = Files.newOutputStream(secret)) {
      assertThat(locksOf(thread)).doesNotContain(RunQueue.class.getName());
      manager.queue().stop(1, Researcher.OPERATOR);
      Files.delete(secret);
      Files.writeString(secret, "a");
      pipe.write('a');
    }
    thread.join();

    assertThat(store.get(1).status().state()).isEqualTo(RunStatus.State.STOPPED);
    assertThat(store.get(1).status().leftOut()).isEmpty();
  }
}
