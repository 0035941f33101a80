// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import anabranch.protocol.message.Ledger;
import com.fasterxml.jackson.annotation.JsonIgnore;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/**
 * What came of a run.
 *
 * @param settings of the run
 * @param completedRounds versions of the model that were made
 * @param failure why it ended before the last round; null if it did not
 * @param seconds from the start of all processes to the last version
 * @param modelSha256 of the last model; null of a system that is not asked for it
 * @param expectedSha256 of the model that has every update of every round once; null with it
 * @param ledger records that sites sent, parts of updates, by where they ended; null with it
 * @param sites one for each, in order
 * @param peakRssBytes the most memory that each process had, by name
 * @param peakDiskBytes the most that everything took on disk
 * @param events in the order of time, without single epochs
 */
public record OutageResult(
    OutageSettings settings,
    int completedRounds,
    String failure,
    double seconds,
    String modelSha256,
    String expectedSha256,
    Ledger ledger,
    List<SiteFigures> sites,
    Map<String, Long> peakRssBytes,
    long peakDiskBytes,
    List<Event> events) {

  /**
   * What a site did.
   *
   * @param trainedRounds rounds that it trained to the end
   * @param repeatedEpochs epochs that it trained although it had trained them before
   * @param sentBytes on its line, with all that was sent again
   * @param receivedBytes on its line
   */
  public record SiteFigures(
      int trainedRounds, int repeatedEpochs, long sentBytes, long receivedBytes) {

    static SiteFigures of(int site, List<Event> events, SiteNetwork.Line line) {
      Map<Long, Integer> epochs = new TreeMap<>();
      events.stream()
          .filter(event -> event.kind() == Event.Kind.EPOCH_TRAINED && event.site() == site)
          .forEach(event -> epochs.merge(event.round(), 1, Integer::sum));
      return new SiteFigures(
          (int) epochs.values().stream().filter(all -> all >= SyntheticTraining.EPOCHS).count(),
          epochs.values().stream()
              .mapToInt(all -> Math.max(0, all - SyntheticTraining.EPOCHS))
              .sum(),
          line.sent(),
          line.received());
    }
  }

  public OutageResult {
    sites = List.copyOf(sites);
    peakRssBytes = new TreeMap<>(peakRssBytes);
    events = List.copyOf(events);
  }

  /** Whether all rounds were completed, and the last model has every update of each once. */
  @JsonIgnore
  public boolean isAsUndisturbed() {
    return completedRounds == settings.rounds() && Objects.equals(expectedSha256, modelSha256);
  }

  /** Epochs that were trained although they had been trained before. */
  public int repeatedEpochs() {
    return sites.stream().mapToInt(SiteFigures::repeatedEpochs).sum();
  }

  /** Processes that were killed. */
  public long kills() {
    return events.stream().filter(event -> event.kind().name().endsWith("_KILLED")).count();
  }

  /** Rounds that ended without a new version. */
  public long failedRounds() {
    return events.stream().filter(event -> event.kind() == Event.Kind.ROUND_FAILED).count();
  }
}
