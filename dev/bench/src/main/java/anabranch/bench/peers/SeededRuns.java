// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;

/** Runs of one row with several seeds. */
record SeededRuns(List<SuiteResult> runs) {

  /** One for each task, link and row, in that order. */
  static List<SeededRuns> group(List<SuiteResult> results) {
    Map<SuiteResult.Key, List<SuiteResult>> groups =
        new TreeMap<>(
            Comparator.comparing(SuiteResult.Key::task)
                .thenComparing(SuiteResult.Key::bitsPerSecond)
                .thenComparing(SuiteResult.Key::row));
    results.forEach(run -> groups.computeIfAbsent(run.key(), key -> new ArrayList<>()).add(run));
    return groups.values().stream().map(SeededRuns::new).toList();
  }

  SuiteResult.Key key() {
    return runs.get(0).key();
  }

  SuiteRow row() {
    return key().row();
  }

  String rate() {
    return LinkLabel.of(key().link().bandwidth());
  }

  /** Every seed has the same weight. NaN without runs. */
  double mean(ToDoubleFunction<SuiteResult> figure) {
    return runs.stream()
        .collect(Collectors.groupingBy(run -> run.key().seed(), Collectors.averagingDouble(figure)))
        .values()
        .stream()
        .mapToDouble(Double::doubleValue)
        .average()
        .orElse(Double.NaN);
  }

  /** Over the seeds that both have; NaN if there are none. */
  double ratio(SeededRuns other, ToDoubleFunction<SuiteResult> figure) {
    return pairedWith(other).mean(figure) / other.pairedWith(this).mean(figure);
  }

  /** Over the seeds that both have; NaN if there are none. */
  double difference(SeededRuns other, ToDoubleFunction<SuiteResult> figure) {
    return pairedWith(other).mean(figure) - other.pairedWith(this).mean(figure);
  }

  private SeededRuns pairedWith(SeededRuns other) {
    List<Integer> seeds = other.runs.stream().map(run -> run.key().seed()).toList();
    return new SeededRuns(runs.stream().filter(run -> seeds.contains(run.key().seed())).toList());
  }
}
