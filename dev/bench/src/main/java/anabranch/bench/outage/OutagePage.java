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
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * What all runs have shown: a file for each, a picture for each, and a page that follows from them.
 *
 * @param output folder of the page
 * @param runs directory with one JSON file per run. A file may have an added {@code caveat} field
 *     about its duration, which the page does not show
 */
public record OutagePage(Path output, Path runs) {

  private static final ObjectMapper JSON =
      new ObjectMapper().enable(SerializationFeature.INDENT_OUTPUT);
  private static final double MEGABYTE = 1e6;
  private static final double GIGABYTE = 1e9;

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
    try (Stream<Path> files = Files.list(runs())) {
      for (Path file :
          files.filter(found -> found.toString().endsWith(".json")).sorted().toList()) {
        ObjectNode stored = JSON.readValue(file.toFile(), ObjectNode.class);
        stored.remove("caveat");
        results.add(JSON.treeToValue(stored, OutageResult.class));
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
        no network is trained.** They are derived from the seed, so the SHA-256 of the final model is known in advance. It matches
        only if every update was aggregated exactly once.

        | System and model | Rounds | Kills | Exactly once | Repeated epochs | Highest upload, in updates per round | Peak memory per site, server (GB) | Peak disk (GB) |
        |---|---|---|---|---|---|---|---|
        """);
    results.forEach(result -> page.append(row(result)));
    page.append('\n');
    for (OutageResult result : results) {
      String picture = "outage-" + result.settings().name() + ".svg";
      Files.writeString(output.resolve(picture), OutagePicture.of(result));
      page.append("![%s](%s)\n".formatted(title(result), picture));
    }
    page.append("\n## Setup\n\n```\n");
    results.forEach(result -> page.append(result.settings().command()).append('\n'));
    page.append(
        """
        ```

        `--cut` is the outage and `--training` the training time per round, both in seconds. `--harsh` adds the other
        [failure modes](../../../docs/fault-tolerance.md). Without options, the experiment takes two minutes. It needs Linux, and root or
        permission to create user namespaces.

        Each site has its own network namespace, and its link is cut with `ip link set … down`. Its traffic is measured on that link and includes
        retransmissions. FLARE 2.9 runs with its documented default setup, including TLS, and none of its processes is killed.
        """);
    Files.writeString(output.resolve("outage.md"), page);
  }

  private static String title(OutageResult result) {
    return result.settings().system() == OutageSystem.ANABRANCH ? "Anabranch" : "NVIDIA FLARE";
  }

  private static String row(OutageResult result) {
    OutageSettings settings = result.settings();
    double needed = (double) settings.megabytes() * result.completedRounds();
    double most =
        result.sites().stream().mapToLong(OutageResult.SiteFigures::sentBytes).max().orElse(0);
    return format(
        "| %s, %d MB | **%d of %d**%s | %d | %s | %d | %s | %.1f, %.1f | %.1f |%n",
        title(result),
        settings.megabytes(),
        result.completedRounds(),
        settings.rounds(),
        result.failure() == null ? "" : " (ended early: " + result.failure() + ")",
        result.kills(),
        result.modelSha256() == null ? "–" : result.isAsUndisturbed() ? "yes" : "no",
        result.repeatedEpochs(),
        result.completedRounds() == 0 ? "–" : format("%.2f", most / MEGABYTE / needed),
        peaks(result, true).max().orElse(0) / GIGABYTE,
        peaks(result, false).sum() / GIGABYTE,
        result.peakDiskBytes() / GIGABYTE);
  }

  /** The peak memory of each of the sites' processes, or of each of the server's. */
  private static LongStream peaks(OutageResult result, boolean ofSites) {
    return result.peakRssBytes().entrySet().stream()
        .filter(peak -> peak.getKey().startsWith("site") == ofSites)
        .mapToLong(Map.Entry::getValue);
  }

  private static String format(String form, Object... values) {
    return String.format(Locale.ROOT, form, values);
  }
}
