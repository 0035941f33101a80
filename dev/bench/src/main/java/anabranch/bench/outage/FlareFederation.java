// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import anabranch.protocol.message.Ledger;
import anabranch.testbed.ProcessUsage;
import anabranch.testbed.PythonEnvironment;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * NVIDIA FLARE as its documentation has it deployed: provisioned with a startup kit for the server
 * and one for each site, started by their scripts, and a job of FedAvg for NumPy, all with the
 * settings that come with it.
 */
final class FlareFederation implements RunningFederation {

  private static final String REQUIREMENT = "nvflare==2.9.0";

  /** A provisioned FLARE refuses to start on 3.15. */
  private static final String PYTHON = "python3.14";

  private static final double TOLERANCE = 1e-3;

  /** Where the server keeps jobs below the folder of the run. */
  private static final String STORE = "server-storage/jobs-storage";

  private static final String FINISHED = "FINISHED";
  private static final String COMPLETED = "FINISHED:COMPLETED";

  private static final ObjectMapper JSON = new ObjectMapper();

  /** Where the startup kits lie below the folder of the run. */
  private static final String KITS = "kits/outage/prod_00";

  private final OutageSettings settings;
  private final Path folder;
  private final SiteNetwork network;
  private final EventLog events;
  private final Path python;
  private final Map<String, Process> processes = new LinkedHashMap<>();
  private Process job;
  private int opened;
  private double openedAt;

  private FlareFederation(
      OutageSettings settings, Path folder, SiteNetwork network, EventLog events, Path python) {
    this.settings = settings;
    this.folder = folder;
    this.network = network;
    this.events = events;
    this.python = python;
  }

  /** Installs it if it is not there yet, which takes a line to the outside. */
  static void install(PrintStream out) throws IOException, InterruptedException {
    PythonEnvironment.on(PYTHON, REQUIREMENT, out);
  }

  static FlareFederation start(
      OutageSettings settings, Path folder, SiteNetwork network, EventLog events, PrintStream out)
      throws Exception {
    Path python = PythonEnvironment.on(PYTHON, REQUIREMENT, out).program("python");
    FlareFederation federation = new FlareFederation(settings, folder, network, events, python);
    try {
      federation.start();
      return federation;
    } catch (Exception e) {
      federation.close();
      throw e;
    }
  }

  private void start() throws IOException, InterruptedException {
    if (hasEnded(folder)) {
      // It had ended when the run was stopped: there is nothing left to do but to tell.
      for (Event event : EventLog.all(folder)) {
        if (event.kind() == Event.Kind.ROUND_OPENED) {
          opened = (int) event.round();
          openedAt = event.at();
        }
      }
      return;
    }
    for (String script : List.of("flare_provision.py", "flare_submit.py", "flare_site.py")) {
      try (InputStream in = FlareFederation.class.getResourceAsStream(script)) {
        Files.copy(in, folder.resolve(script));
      }
    }
    Process provision =
        run(
            "provision",
            List.of(
                python.toString(),
                "flare_provision.py",
                Integer.toString(settings.sites()),
                SiteNetwork.SERVER));
    if (provision.waitFor() != 0) {
      throw new IOException("FLARE could not be provisioned, see " + log("provision"));
    }
    processes.put("server", run("server", List.of(kit("server1"))));
    for (int site = 1; site <= settings.sites(); site++) {
      processes.put(
          SiteMain.name(site),
          run(SiteMain.name(site), network.at(site, List.of(kit("site-" + site)))));
    }
    job =
        run(
            "job",
            List.of(
                python.toString(),
                "flare_submit.py",
                folder.resolve(KITS).resolve("admin@nvidia.com").toString(),
                Integer.toString(settings.sites()),
                Long.toString(settings.training().bytes() / Float.BYTES),
                Integer.toString(settings.rounds()),
                Integer.toString(settings.trainingSeconds()),
                Long.toString(events.zeroMillis()),
                folder.toString()));
  }

  private String kit(String name) {
    return folder.resolve(KITS).resolve(name).resolve("startup/sub_start.sh").toString();
  }

  private Path log(String name) {
    return folder.resolve(name + ".log");
  }

  private Process run(String name, List<String> command) throws IOException {
    ProcessBuilder builder =
        new ProcessBuilder(command)
            .directory(folder.toFile())
            .redirectErrorStream(true)
            .redirectOutput(log(name).toFile());
    // Its scripts call python3.
    builder
        .environment()
        .merge("PATH", python.getParent().toString(), (path, own) -> own + ":" + path);
    return builder.start();
  }

  /** Each site tells when it has received a round's model, and the model's first value. */
  @Override
  public void look() throws IOException {
    int newest = opened;
    for (int site = 1; site <= settings.sites(); site++) {
      Path received = folder.resolve("site-%d.received".formatted(site));
      if (Files.exists(received)) {
        String text = Files.readString(received);
        List<String> lines = text.substring(0, text.lastIndexOf('\n') + 1).lines().toList();
        if (lines.size() > newest) {
          newest = lines.size();
          requireMean(newest - 1, Double.parseDouble(lines.get(newest - 1)));
        }
      }
    }
    boolean completed = status(folder).equals(COMPLETED);
    if (completed) {
      newest = settings.rounds() + 1;
    }
    while (opened < newest) {
      if (opened > 0) {
        double at = completed && opened == settings.rounds() ? endedAt() : events.now();
        events.add(at, Event.Kind.ROUND_COMPLETED, 0, opened);
      }
      opened++;
      if (opened <= settings.rounds()) {
        openedAt = events.add(Event.Kind.ROUND_OPENED, 0, opened).at();
      }
    }
  }

  /** Whether the job of a run that is there has ended, so that only its result is missing. */
  static boolean hasEnded(Path folder) {
    return status(folder).startsWith(FINISHED);
  }

  /**
   * What the server has noted of the job; nothing before there is one. An administrator's session
   * would tell it too, and does not outlive every outage.
   */
  private static String status(Path folder) {
    try {
      Optional<Path> note = note(folder);
      return note.isEmpty() ? "" : JSON.readTree(note.get().toFile()).path("status").asText();
    } catch (IOException e) {
      // Being written.
      return "";
    }
  }

  private static Optional<Path> note(Path folder) throws IOException {
    if (!Files.isDirectory(folder.resolve(STORE))) {
      return Optional.empty();
    }
    try (Stream<Path> jobs = Files.list(folder.resolve(STORE))) {
      return jobs.map(one -> one.resolve("meta")).filter(Files::exists).findFirst();
    }
  }

  /** When the job ended, by the times of what was written when its last round began and then. */
  private double endedAt() throws IOException {
    long began = Files.getLastModifiedTime(folder.resolve("site-1.received")).toMillis();
    long ended = Files.getLastModifiedTime(note(folder).orElseThrow()).toMillis();
    return openedAt + (ended - began) / 1e3;
  }

  /** Each site adds its number to every parameter. */
  private void requireMean(int rounds, double value) {
    double expected = rounds * (settings.sites() + 1) / 2.0;
    if (Math.abs(value - expected) > TOLERANCE) {
      throw new IllegalStateException(
          "after %d rounds the model has %s instead of %s".formatted(rounds, value, expected));
    }
  }

  @Override
  public int completedRounds() {
    return Math.max(0, opened - 1);
  }

  @Override
  public double openSeconds() {
    return events.now() - openedAt;
  }

  @Override
  public boolean hasEnded() {
    return completedRounds() == settings.rounds() || failure().isPresent();
  }

  @Override
  public Optional<String> failure() {
    String status = status(folder);
    if (status.startsWith(FINISHED) && !status.equals(COMPLETED)) {
      return Optional.of("the job's status is " + status);
    }
    if (job == null || job.isAlive() || job.exitValue() == 0) {
      return Optional.empty();
    }
    try {
      List<String> said = Files.readAllLines(log("job"));
      return Optional.of(said.isEmpty() ? "the job has failed" : said.get(said.size() - 1));
    } catch (IOException e) {
      return Optional.of(e.toString());
    }
  }

  @Override
  public void kill(Fault fault) {
    throw new IllegalArgumentException("FLARE runs support link outages, but not process kills");
  }

  @Override
  public void restart(Fault fault) {
    kill(fault);
  }

  @Override
  public Map<String, Long> peakRssBytes() {
    Map<String, Long> peaks = new LinkedHashMap<>();
    processes.forEach((name, process) ->
        peaks.put(
            name,
            process
                .descendants()
                .mapToLong(one -> new ProcessUsage(one).peakRssBytes().orElse(0))
                .sum()));
    return peaks;
  }

  @Override
  public Optional<String> modelSha256() {
    return Optional.empty();
  }

  @Override
  public Optional<Ledger> ledger() {
    return Optional.empty();
  }

  @Override
  public void close() {
    List<Process> all = new ArrayList<>(processes.values());
    if (job != null) {
      all.add(job);
    }
    all.stream()
        .flatMap(process -> Stream.concat(process.descendants(), Stream.of(process.toHandle())))
        .toList()
        .forEach(ProcessHandle::destroyForcibly);
  }
}
