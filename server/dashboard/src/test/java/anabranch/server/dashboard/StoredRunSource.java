// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import anabranch.protocol.Topics;
import com.sun.net.httpserver.HttpExchange;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** A run manager whose only run is the ended run 8 in a folder. It notes the commands it gets. */
class StoredRunSource implements RunSource {
  final List<String> commands = new ArrayList<>();
  volatile boolean inUse;

  private final Path folder;

  StoredRunSource(Path folder) {
    this.folder = folder;
  }

  @Override
  public Answer answer(String route, HttpExchange request, String who) {
    return new Answer(200, "{}");
  }

  @Override
  public boolean isOperator(HttpExchange request) {
    return false;
  }

  @Override
  public boolean isInUse() {
    return inUse;
  }

  @Override
  public Location locate(int run) {
    if (run != 8) {
      throw new IllegalArgumentException("there is no run " + run);
    }
    return new Location(
        new Topics("default-run-8"),
        false,
        true,
        folder.resolve("reports.jsonl"),
        Map.of("final", folder.resolve("final.safetensors")));
  }

  @Override
  public void recordDownload(int run, String what, String who) {
    // The tests of the run manager check the audit record.
  }

  @Override
  public void recordRefusal(String who, HttpExchange request, String why) {
    // As above.
  }

  @Override
  public synchronized void stop(int run) {
    commands.add("stop " + run);
  }

  @Override
  public synchronized void resume(int run) {
    commands.add("resume " + run);
  }
}
