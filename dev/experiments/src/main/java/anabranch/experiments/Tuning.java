// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import anabranch.experiments.Hyperparameters.Grid;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * What was chosen of each method on seeds and data that no claim rests on: the best learning rate,
 * then at that rate the best strength of the method's own knob.
 *
 * @param <S> settings of the experiment
 */
public final class Tuning<S extends Settings> {

  /** Share of the training data; accuracy is measured on others of them. */
  public static final double TRAINING_SHARE = 0.1;

  /**
   * A method at its best.
   *
   * @param runs one for each of the seeds
   */
  public record Choice<S extends Settings>(
      String method, Hyperparameters knobs, List<Run<S>> runs) {

    /** Mean over the seeds. */
    public double accuracy() {
      return runs.stream().mapToDouble(Run::accuracy).average().orElseThrow();
    }
  }

  private final Experiment<S> experiment;
  private final Scale scale;
  private final Map<String, Choice<S>> choices = new TreeMap<>();
  private final Map<String, Set<Hyperparameters>> tried = new TreeMap<>();

  /**
   * @param all finished runs
   * @param divergences at any seed: knobs at which a method diverged are no choice
   * @param scale of the table
   */
  public Tuning(
      Experiment<S> experiment,
      Collection<Run<S>> all,
      Collection<Divergence<S>> divergences,
      Scale scale) {
    this.experiment = experiment;
    this.scale = scale;
    List<Run<S>> tuned =
        all.stream().filter(run -> run.settings().cell().tunes()).map(experiment::judged).toList();
    Set<String> methods = new TreeSet<>(experiment.tunedMethods());
    tuned.forEach(run -> methods.add(run.settings().method()));
    methods.removeIf(method -> !experiment.tunedAs(method).equals(method));
    for (String method : methods) {
      Set<Hyperparameters> known = new HashSet<>();
      for (Hyperparameters knobs : experiment.grid().all()) {
        if (divergences.stream().anyMatch(run -> has(method, knobs, run.settings()))) {
          known.add(knobs);
          continue;
        }
        List<Run<S>> runs =
            tuned.stream().filter(run -> has(method, knobs, run.settings())).toList();
        if (runs.stream()
            .map(run -> run.settings().seed())
            .toList()
            .containsAll(Cell.TUNING_SEEDS)) {
          known.add(knobs);
          choices.merge(method, new Choice<>(method, knobs, runs), Tuning::better);
        }
      }
      tried.put(method, known);
    }
  }

  private boolean has(String method, Hyperparameters knobs, S settings) {
    return method.equals(settings.method())
        && settings.equals(experiment.settings(settings.cell(), knobs, scale, settings.where()));
  }

  private static <S extends Settings> Choice<S> better(Choice<S> one, Choice<S> other) {
    return other.accuracy() > one.accuracy() ? other : one;
  }

  /**
   * What is to be tried of a method: all learning rates at the usual strength, and when these have
   * run the other strengths at the best of them.
   */
  List<Hyperparameters> toTry(String method) {
    Grid grid = experiment.grid();
    List<Hyperparameters> rates = grid.withStrength(grid.usual().strength());
    Choice<S> choice = choices.get(method);
    return choice != null && tried.get(method).containsAll(rates)
        ? grid.withLearningRate(choice.knobs().learningRate())
        : rates;
  }

  /** How many settings of a method have run with all seeds, or diverged. */
  public int tried(String method) {
    return tried.get(method).size();
  }

  /** What was chosen for a method, or for the one that it is a variant of. */
  public Optional<Choice<S>> choice(String method) {
    return Optional.ofNullable(choices.get(experiment.tunedAs(method)));
  }

  /** The knobs of a method; the usual ones unless it is tuned. */
  public Hyperparameters knobs(String method) {
    return choice(method).map(Choice::knobs).orElse(experiment.grid().usual());
  }

  /** What was chosen, by the names of methods. */
  public Collection<Choice<S>> choices() {
    return choices.values();
  }
}
