// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.round.RoundCase;
import anabranch.kafka.broker.FreePort;
import java.io.IOException;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** Flower's FedAvg: a SuperLink, and a SuperNode for each client, without TLS. */
final class FlowerPeer implements Peer {

  private static final String VERSION = "1.42.0";
  private static final int POLL_MILLIS = 100;

  private final PythonEnvironment python;

  FlowerPeer(PrintStream out) throws IOException, InterruptedException {
    python = PythonEnvironment.with("flwr==" + VERSION, out);
  }

  @Override
  public String name() {
    return "Flower " + VERSION;
  }

  @Override
  public PeerFigures play(RoundCase wanted, Duration warmUp, int rounds) throws Exception {
    List<PeerProcess> nodes = new ArrayList<>();
    int port = FreePort.find();
    try (PeerFolder folder = PeerFolder.create();
        PeerProcess link = startLink(folder.path(), port)) {
      awaitPort(port, link);
      for (int number = 1; number <= wanted.clients(); number++) {
        nodes.add(startNode(folder.path(), port, number));
      }
      Path marks = folder.path().resolve("marks");
      submit(folder, port, wanted, marks);
      return new RoundMarks(marks, wanted.clients())
          .time(
              warmUp,
              rounds,
              () -> requireAlive(link, nodes),
              link.all(),
              new ProcessGroup(() -> nodes.stream().flatMap(node -> node.all().members().get())));
    } finally {
      nodes.forEach(PeerProcess::close);
    }
  }

  private PeerProcess startLink(Path folder, int port) throws IOException {
    return start(
        folder,
        "link",
        "flower-superlink",
        "--insecure",
        "--disable-runtime-dependency-installation",
        "--host",
        "127.0.0.1",
        "--port",
        Integer.toString(port));
  }

  private PeerProcess startNode(Path folder, int linkPort, int number) throws IOException {
    return start(
        folder,
        "node-" + number,
        "flower-supernode",
        "--insecure",
        "--superlink",
        "127.0.0.1:" + linkPort,
        "--host",
        "127.0.0.1",
        "--port",
        Integer.toString(FreePort.find()),
        "--node-config",
        "number=" + number);
  }

  /** Hands the application to the SuperLink, which goes on alone. */
  private void submit(PeerFolder folder, int port, RoundCase wanted, Path marks)
      throws IOException, InterruptedException {
    Path app = Files.createDirectory(folder.path().resolve("app"));
    folder.copy("flower_app.py", "app/flower_app.py");
    folder.copy("flower_app.toml", "app/pyproject.toml");
    Files.writeString(
        folder.path().resolve("config.toml"),
        """
        [superlink]
        default = "bench"
        [superlink.bench]
        address = "127.0.0.1:%d"
        insecure = true
        """
            .formatted(port));
    try (PeerProcess submission =
        start(
            folder.path(),
            "run",
            "flwr",
            "run",
            app.toString(),
            "--run-config",
            "clients=%d parameters=%d rounds=%d marks=\"%s\""
                .formatted(
                    wanted.clients(), wanted.parameters(), RoundMarks.ENOUGH_ROUNDS, marks))) {
      submission.awaitEnd();
    }
  }

  private PeerProcess start(Path folder, String name, String program, String... arguments)
      throws IOException {
    List<String> command = new ArrayList<>(List.of(python.program(program).toString()));
    command.addAll(List.of(arguments));
    return PeerProcess.start(
        folder,
        folder.resolve(name + ".log"),
        Map.of(
            "FLWR_HOME",
            folder.toString(),
            "FLWR_TELEMETRY_ENABLED",
            "0",
            "FLWR_DISABLE_UPDATE_CHECK",
            "1",
            // It starts its other programs by their names.
            "PATH",
            python.program(".").normalize() + ":" + System.getenv("PATH")),
        command);
  }

  private static void awaitPort(int port, PeerProcess link)
      throws IOException, InterruptedException {
    while (true) {
      link.requireAlive();
      try {
        new Socket(InetAddress.getLoopbackAddress(), port).close();
        return;
      } catch (IOException e) {
        Thread.sleep(POLL_MILLIS);
      }
    }
  }

  private static void requireAlive(PeerProcess link, List<PeerProcess> nodes) throws IOException {
    link.requireAlive();
    for (PeerProcess node : nodes) {
      node.requireAlive();
    }
  }
}
