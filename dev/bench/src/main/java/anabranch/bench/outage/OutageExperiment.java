// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.apache.flink.util.FileUtils;

/**
 * Makes a run in a {@link PrivateMachine} of its own. One that was stopped goes on where it stood.
 */
public final class OutageExperiment {

  private static final String SETTINGS = "settings.json";
  private static final String RESULT = "result.json";
  private static final double GIGABYTE = 1e9;
  private static final ObjectMapper JSON =
      new ObjectMapper().enable(SerializationFeature.INDENT_OUTPUT);

  private final OutageSettings settings;
  private final Path folder;
  private final PrintStream out;

  /**
   * @param folder for all that the run keeps on disk, the logs of all processes too
   * @param out is told of rounds and faults
   */
  public OutageExperiment(OutageSettings settings, Path folder, PrintStream out) {
    this.settings = settings;
    this.folder = folder.toAbsolutePath();
    this.out = out;
  }

  /**
   * Runs all rounds.
   *
   * @throws IOException that says what to do, if this user may not cut lines, there is no room, or
   *     the folder has another run
   */
  public OutageResult run() throws IOException, InterruptedException {
    PrivateMachine machine = PrivateMachine.orSayWhy(settings.harsh());
    if (settings.system() == OutageSystem.FLARE) {
      FlareFederation.install(out);
    }
    Files.createDirectories(folder);
    Path file = folder.resolve(SETTINGS);
    if (Files.exists(file)) {
      if (!settings(folder).equals(settings)) {
        throw new IOException(
            "%s has a run with other settings: choose another folder or delete it"
                .formatted(folder));
      }
      if (settings.system() == OutageSystem.FLARE && !FlareFederation.hasEnded(folder)) {
        throw new IOException(
            "%s has a run of FLARE, which cannot be resumed: delete it".formatted(folder));
      }
      out.println("resuming the run in " + folder);
    } else {
      requireRoom();
      JSON.writeValue(file.toFile(), settings);
    }
    Path result = folder.resolve(RESULT);
    Files.deleteIfExists(result);
    int code =
        machine.run(
            settings.watcherJvm(), OutageMain.class.getName(), List.of(folder.toString()), out);
    if (code != 0 || !Files.exists(result)) {
      throw new IOException(
          "the run exited with code %d; %s has the logs of all processes".formatted(code, folder));
    }
    return JSON.readValue(result.toFile(), OutageResult.class);
  }

  /** Takes away what the run has on disk. */
  public void forget() {
    FileUtils.deleteDirectoryQuietly(folder.toFile());
  }

  private void requireRoom() throws IOException {
    long disk = Files.getFileStore(folder).getUsableSpace();
    require("disk space in " + folder, settings.diskBytes(), disk);
    long memory =
        Files.readAllLines(Path.of("/proc/meminfo")).stream()
            .filter(line -> line.startsWith("MemAvailable:"))
            .mapToLong(line -> Long.parseLong(line.replaceAll("\\D", "")) << 10)
            .findFirst()
            .orElse(Long.MAX_VALUE);
    require("free memory", settings.memoryBytes(), memory);
  }

  private static void require(String what, long wanted, long there) throws IOException {
    if (there < wanted) {
      throw new IOException(
          "the run needs up to %.1f GB of %s, but only %.1f are available"
              .formatted(wanted / GIGABYTE, what, there / GIGABYTE));
    }
  }

  /** Those of the run in a folder. */
  static OutageSettings settings(Path folder) throws IOException {
    return JSON.readValue(folder.resolve(SETTINGS).toFile(), OutageSettings.class);
  }

  static void writeResult(Path folder, OutageResult result) throws IOException {
    JSON.writeValue(folder.resolve(RESULT).toFile(), result);
  }
}
