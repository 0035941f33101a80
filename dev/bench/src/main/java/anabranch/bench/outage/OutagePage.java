// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * What all runs have shown: a file for each, a picture for each, and a page that follows from them.
 *
 * @param output folder of the page
 * @param runs directory with one JSON file per run. The page repeats a {@code caveat} field that
 *     was added to a file
 */
public record OutagePage(Path output, Path runs) {

  private static final ObjectMapper JSON =
      new ObjectMapper().enable(SerializationFeature.INDENT_OUTPUT);
  private static final double MEGABYTE = 1e6;
  private static final double GIGABYTE = 1e9;
  private static final double MINUTE = 60;

  /** A page whose runs are stored below its own directory. */
  public OutagePage(Path output) {
    this(output, output.resolve("runs").resolve("outage"));
  }

  /** Keeps a run, in the place of an earlier one with the same name, and writes the page anew. */
  public void add(OutageResult result) throws IOException {
    Files.createDirectories(runs());
    JSON.writeValue(runs().resolve(result.settings().name() + ".json").toFile(), result);
    write();
  }

  /** Writes page and pictures from the runs that are there. */
  public void write() throws IOException {
    List<OutageResult> results = new ArrayList<>();
    Map<String, String> caveats = new TreeMap<>();
    try (Stream<Path> files = Files.list(runs())) {
      for (Path file :
          files.filter(found -> found.toString().endsWith(".json")).sorted().toList()) {
        ObjectNode stored = JSON.readValue(file.toFile(), ObjectNode.class);
        String caveat = stored.path("caveat").asText();
        stored.remove("caveat");
        OutageResult result = JSON.treeToValue(stored, OutageResult.class);
        results.add(result);
        if (!caveat.isEmpty()) {
          caveats.put(result.settings().name(), caveat);
        }
      }
    }
    results.sort(
        Comparator.comparing((OutageResult result) -> -result.settings().megabytes())
            .thenComparing(result -> result.settings().system())
            .thenComparing(result -> result.settings().name()));
    StringBuilder page = new StringBuilder();
    page.append(
        """
        # Outages and process kills

        Each site's link goes down once, at a random time, and silently drops all packets. Processes are killed at
        random times and restarted after three seconds. A round waits for all sites. **The updates are synthetic:
        no network is trained.** In the commands below, `--cut` is the outage and `--training` the training time
        per round, both in seconds.

        """);
    page.append(
        """
        | System and model | Rounds | Kills | Exactly once | Repeated epochs | Highest upload, in updates per round | Time |
        |---|---|---|---|---|---|---|
        """);
    List<String> notes = caveats.values().stream().distinct().toList();
    for (OutageResult result : results) {
      int note = notes.indexOf(caveats.getOrDefault(result.settings().name(), ""));
      page.append(row(result, note < 0 ? "" : format(" (note %d)", note + 1)));
    }
    page.append('\n');
    for (int i = 0; i < notes.size(); i++) {
      page.append(format("Note %d: %s%n%n", i + 1, notes.get(i)));
    }
    for (OutageResult result : results) {
      String picture = "outage-" + result.settings().name() + ".svg";
      Files.writeString(output.resolve(picture), OutagePicture.of(result));
      page.append("![%s](%s)%n%n".formatted(title(result), picture));
      page.append(details(result));
    }
    page.append(
        """
        The updates are derived from the seed, so the SHA-256 of the final model is known in advance. It matches
        only if every update was aggregated exactly once. A site's traffic is measured on its link and includes
        retransmissions. Each site has its own network namespace, and its link is cut with `ip link set … down`.
        """);
    Files.writeString(output.resolve("outage.md"), page);
  }

  private static String title(OutageResult result) {
    return result.settings().system() == OutageSystem.ANABRANCH ? "Anabranch" : "NVIDIA FLARE";
  }

  private static String row(OutageResult result, String note) {
    OutageSettings settings = result.settings();
    double needed = (double) settings.megabytes() * result.completedRounds();
    double most =
        result.sites().stream().mapToLong(OutageResult.SiteFigures::sentBytes).max().orElse(0);
    return format(
        "| %s, %d MB | **%d of %d** | %d | %s | %d | %s | %.0f min |%n",
        title(result) + note,
        settings.megabytes(),
        result.completedRounds(),
        settings.rounds(),
        result.kills(),
        result.modelSha256() == null ? "–" : result.isAsUndisturbed() ? "yes" : "no",
        result.repeatedEpochs(),
        result.completedRounds() == 0 ? "–" : format("%.2f", most / MEGABYTE / needed),
        result.seconds() / MINUTE);
  }

  private static String details(OutageResult result) {
    OutageSettings settings = result.settings();
    long site =
        result.peakRssBytes().entrySet().stream()
            .filter(peak -> peak.getKey().startsWith("site"))
            .mapToLong(peak -> peak.getValue())
            .max()
            .orElse(0);
    long server =
        result.peakRssBytes().entrySet().stream()
            .filter(peak -> !peak.getKey().startsWith("site"))
            .mapToLong(peak -> peak.getValue())
            .sum();
    String ended =
        result.failure() == null ? "" : "The run ended early: " + result.failure() + ". ";
    String text =
        format(
            "%sPeak memory: %.1f GB per site and %.1f GB for the server. Peak disk use: %.1f"
                + " GB in total.",
            ended, site / GIGABYTE, server / GIGABYTE, result.peakDiskBytes() / GIGABYTE);
    return "```%n%s%n```%n%n".formatted(settings.command())
        + text
        + (settings.system() == OutageSystem.ANABRANCH
            ? format(" Final SHA-256: `%s`.%n%n", result.modelSha256())
            : format(
                " FLARE ran with its documented default setup, including TLS. No process was killed.%n%n"));
  }

  private static String format(String form, Object... values) {
    return String.format(Locale.ROOT, form, values);
  }
}
