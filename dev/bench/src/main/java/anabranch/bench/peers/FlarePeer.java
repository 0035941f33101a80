// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.round.RoundCase;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/**
 * NVIDIA FLARE's FedAvg for NumPy in its simulator: a process for the server and one for each
 * client, without TLS.
 */
final class FlarePeer implements Peer {

  private static final String VERSION = "2.9.0";
  private static final String CLIENT = "simulator_worker";

  private final PythonEnvironment python;

  FlarePeer(PrintStream out) throws IOException, InterruptedException {
    python = PythonEnvironment.with("nvflare==" + VERSION, out);
  }

  @Override
  public String name() {
    return "NVIDIA FLARE " + VERSION;
  }

  @Override
  public PeerFigures play(RoundCase wanted, Duration warmUp, int rounds) throws Exception {
    try (PeerFolder folder = PeerFolder.create()) {
      Path marks = folder.path().resolve("marks");
      List<String> command =
          List.of(
              python.program("python").toString(),
              folder.copy("flare_job.py", "flare_job.py").toString(),
              Integer.toString(wanted.clients()),
              Integer.toString(wanted.parameters()),
              Integer.toString(RoundMarks.ENOUGH_ROUNDS),
              folder.path().toString(),
              folder.copy("flare_client.py", "flare_client.py").toString(),
              marks.toString());
      try (PeerProcess simulator =
          PeerProcess.start(folder.path(), folder.path().resolve("flare.log"), Map.of(), command)) {
        return new RoundMarks(marks, wanted.clients())
            .time(
                warmUp,
                rounds,
                simulator::requireAlive,
                simulator.started(line -> !line.contains(CLIENT)),
                simulator.started(line -> line.contains(CLIENT)));
      }
    }
  }
}
