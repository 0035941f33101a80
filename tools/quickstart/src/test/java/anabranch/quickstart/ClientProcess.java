// SPDX-License-Identifier: Apache-2.0
package anabranch.quickstart;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** A {@link ClientProcessMain} that can be killed, and what it tells. */
final class ClientProcess implements AutoCloseable {

  /** For a JVM that starts on a busy machine: it is slow, not broken. */
  static final Duration PATIENCE = Duration.ofMinutes(5);

  private static final String END = "the process has ended";

  private final Process process;
  private final BlockingQueue<String> said = new LinkedBlockingQueue<>();

  private ClientProcess(Process process) {
    this.process = process;
    Thread ear =
        new Thread(
            () -> {
              process.inputReader().lines().forEach(said::add);
              said.add(END);
            },
            "client-process");
    ear.setDaemon(true);
    ear.start();
    // A test that is ended from outside closes nothing.
    Runtime.getRuntime().addShutdownHook(new Thread(process::destroyForcibly));
  }

  static ClientProcess start(String... arguments) throws IOException {
    List<String> command =
        new ArrayList<>(
            List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Xmx128m",
                "-XX:+UseSerialGC",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                ClientProcessMain.class.getName()));
    command.addAll(List.of(arguments));
    return new ClientProcess(new ProcessBuilder(command).redirectErrorStream(true).start());
  }

  /** Waits for an event; those before it are forgotten. Fails at once if the client gives up. */
  void await(String wanted) throws InterruptedException {
    List<String> others = new ArrayList<>();
    long deadline = System.nanoTime() + PATIENCE.toNanos();
    while (true) {
      String line = said.poll(deadline - System.nanoTime(), TimeUnit.NANOSECONDS);
      if (line != null && line.equals(ClientProcessMain.EVENT + wanted)) {
        return;
      }
      if (line == null || line.equals(END) || line.startsWith(ClientProcessMain.GIVEN_UP)) {
        throw new AssertionError(
            "'%s' did not come, only %s, then %s".formatted(wanted, others, line));
      }
      others.add(line);
    }
  }

  /** Ends it at once (SIGKILL). */
  void kill() {
    process.destroyForcibly().onExit().orTimeout(PATIENCE.toSeconds(), TimeUnit.SECONDS).join();
  }

  @Override
  public void close() {
    kill();
  }
}
