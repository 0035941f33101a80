// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.util.Collection;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.function.ToDoubleFunction;

/**
 * Computes the figures that a page quotes from the runs of one scenario. A figure is NaN if the
 * runs that it needs are missing.
 *
 * @param <S> settings of the experiment
 */
public record Figures<S extends Settings>(Runs<S> runs, String scenario) {

  /** The mean difference in accuracy, in points, over the seeds that both methods have. */
  public double difference(String method, String reference) {
    return average(runs.differences(method, reference, scenario), difference -> difference);
  }

  /** The mean of a value over a method's seeds. */
  public double mean(String method, ToDoubleFunction<Run<S>> value) {
    return average(runs.of(method, scenario).values(), value);
  }

  /** The mean of one of the experiment's own figures; NaN unless every seed has it. */
  public double mean(String method, String figure) {
    return mean(method, run -> run.figures().getOrDefault(figure, Double.NaN));
  }

  /** A method's upload divided by the reference's, over the seeds that both have. */
  public double uplinkRatio(String method, String reference) {
    return ratio(method, reference, row -> Runs.mean(row, Run::uplinkBytes));
  }

  /** A method's download divided by the reference's, over the seeds that both have. */
  public double downlinkRatio(String method, String reference) {
    return ratio(method, reference, Runs::downlinkBytes);
  }

  private double ratio(
      String method, String reference, ToDoubleFunction<Collection<Run<S>>> value) {
    NavigableMap<Long, Run<S>> own = new TreeMap<>(runs.of(method, scenario));
    NavigableMap<Long, Run<S>> other = new TreeMap<>(runs.of(reference, scenario));
    own.keySet().retainAll(other.keySet());
    other.keySet().retainAll(own.keySet());
    return own.isEmpty()
        ? Double.NaN
        : value.applyAsDouble(own.values()) / value.applyAsDouble(other.values());
  }

  /** The mean of some values; NaN if there are none. */
  public static <T> double average(Collection<T> values, ToDoubleFunction<T> value) {
    return values.stream().mapToDouble(value).average().orElse(Double.NaN);
  }
}
