// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonAnyGetter;
import com.fasterxml.jackson.annotation.JsonAnySetter;
import com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * What came of a run; its components are the keys of its JSON file. Files that were written before
 * there was one form for all experiments lack some, which are 0 or empty then, and repeat settings.
 *
 * @param <S> settings of the experiment
 * @param parameters of the model that is measured
 * @param accuracy in percent, mean of the last tenth of the rounds: on all test images, in a run of
 *     tuning on training images that it does not train on
 * @param participation share of the clients that took part in one round at least
 * @param peakMemoryBytes the most that a client's training took, as accounted
 * @param uplinkBytes stored for all clients, check-ins included
 * @param downlinkBytes that all clients had to read
 * @param clientComputeFlops floating-point operations of all clients' training, two for each
 *     multiply-accumulate operation
 * @param seconds that it took
 * @param modelSha256 of the last model, see {@link ModelHash}
 * @param settings all that it depends on
 * @param points the model in the course of the run, in order
 * @param stages what each round trained, in order; empty where rounds train the whole model
 * @param figures what the experiment measures beside these
 */
@JsonIgnoreProperties({"method", "preset", "partition", "hostile", "seed", "rounds", "where"})
public record Run<S extends Settings>(
    long parameters,
    double accuracy,
    double participation,
    long peakMemoryBytes,
    long uplinkBytes,
    long downlinkBytes,
    double clientComputeFlops,
    double seconds,
    String modelSha256,
    S settings,
    @JsonAlias("evaluations") List<Point> points,
    List<StageRound> stages,
    @JsonAnyGetter @JsonAnySetter Map<String, Double> figures) {

  /**
   * The federation after a round.
   *
   * @param round number of completed rounds
   * @param accuracy in percent, of the same images as that of the run
   * @param uplinkBytes sent so far
   * @param downlinkBytes read so far
   * @param slowestUplinkBytes for each round the most that one client had to send, added up
   * @param clientComputeFlops computed so far
   * @param seconds since the start, where the experiment is about time
   * @param figures what the experiment measures of this version beside these
   */
  public record Point(
      long round,
      double accuracy,
      long uplinkBytes,
      long downlinkBytes,
      long slowestUplinkBytes,
      double clientComputeFlops,
      @JsonInclude(JsonInclude.Include.NON_DEFAULT) double seconds,
      @JsonInclude(JsonInclude.Include.NON_EMPTY) Map<String, Double> figures) {

    public Point {
      figures = figures == null ? Map.of() : Collections.unmodifiableMap(new TreeMap<>(figures));
    }

    private Point by(String figure) {
      return new Point(
          round,
          figures.get(figure),
          uplinkBytes,
          downlinkBytes,
          slowestUplinkBytes,
          clientComputeFlops,
          seconds,
          figures);
    }

    /** Measurements in a row whose mean must reach a goal: one alone may do so by chance. */
    private static final int IN_A_ROW = 3;

    /**
     * The measurement at which a run has reached an accuracy; empty if it never does.
     *
     * @param points in order
     * @param goal in percent
     */
    public static Optional<Point> reaching(List<Point> points, double goal) {
      return IntStream.rangeClosed(IN_A_ROW, points.size())
          .mapToObj(end -> points.subList(end - IN_A_ROW, end))
          .filter(some -> Runs.mean(some, Point::accuracy) >= goal)
          .map(some -> some.get(IN_A_ROW - 1))
          .findFirst();
    }
  }

  /**
   * A round of block-wise training.
   *
   * @param round number of completed rounds after it
   * @param stage that it trained, from 1
   * @param lambda λ of its plan
   * @param gamma γ of its plan
   * @param nhsicX mean nHSIC(X; Z) of its clients; null where the loss has no such term
   * @param nhsicY mean nHSIC(Y; Z)
   * @param eligible clients with the memory for the stage
   */
  public record StageRound(
      long round,
      int stage,
      double lambda,
      double gamma,
      Double nhsicX,
      Double nhsicY,
      int eligible) {}

  public Run {
    points = points == null ? List.of() : List.copyOf(points);
    stages = stages == null ? List.of() : List.copyOf(stages);
    figures = figures == null ? Map.of() : Map.copyOf(figures);
  }

  /** A figure of the experiment's own. */
  public double figure(String name) {
    return figures.get(name);
  }

  /** The same run with a figure that it and all its points have in place of their accuracy. */
  public Run<S> by(String figure) {
    return new Run<>(
        parameters,
        figure(figure),
        participation,
        peakMemoryBytes,
        uplinkBytes,
        downlinkBytes,
        clientComputeFlops,
        seconds,
        modelSha256,
        settings,
        points.stream().map(point -> point.by(figure)).toList(),
        stages,
        figures);
  }
}
