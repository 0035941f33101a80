// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.MethodState;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.codec.Affine;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.Segment;
import java.util.List;
import java.util.Optional;

/**
 * The methods that one plan asks for, one after the other.
 *
 * @param methods in the order in which they change what is encoded
 * @param state what they keep, for the plan's update
 */
public record RoundMethods(List<ClientMethod> methods, MethodState state) {

  /**
   * @param known from which the plan's are taken
   */
  public static RoundMethods of(List<ClientMethod> known, Plan plan, MethodState state) {
    return new RoundMethods(
        known.stream().filter(method -> method.isAskedForBy(plan)).toList(), state);
  }

  /** Trains a task as all methods together change it; the last one is asked first. */
  public TrainingResult train(TrainingTask task, LocalTrainer trainer) throws InterruptedException {
    String name = MethodTerms.nameIn(MethodTerms.forClient(task.settings()));
    if (!name.isEmpty() && methods.stream().noneMatch(method -> method.names().contains(name))) {
      throw new IllegalArgumentException(
          "this client does not know training.method %s: upgrade it, or pass the method's jar with --plugin"
              .formatted(name));
    }
    LocalTrainer through = trainer;
    for (ClientMethod method : methods) {
      through = new Through(method, through, state);
    }
    return through.train(task);
  }

  /** Whether nothing is changed before its encoding, and nobody asks what came of it. */
  public boolean isEmpty() {
    return methods.isEmpty();
  }

  /** As {@link ClientMethod#isSilent} says. */
  public boolean areSilent(int block) {
    return methods.stream().anyMatch(method -> method.isSilent(block, state));
  }

  /** As {@link ClientMethod#beforeEncoding} says. */
  public void beforeEncoding(Segment segment, float[] values) {
    methods.forEach(method -> method.beforeEncoding(segment, values, state));
  }

  /** As {@link ClientMethod#afterEncoding} says. */
  public void afterEncoding(Segment segment, float[] values, double[] decoded) {
    methods.forEach(method -> method.afterEncoding(segment, values, decoded, state));
  }

  /** A trainer whose tasks go through a method first. */
  private record Through(ClientMethod method, LocalTrainer trainer, MethodState state)
      implements LocalTrainer {

    @Override
    public long samples() {
      return trainer.samples();
    }

    @Override
    public TrainingResult train(TrainingTask task) throws InterruptedException {
      return method.train(task, trainer, state);
    }
  }

  /** As {@link ClientMethod#grid} says. */
  public Optional<Affine> grid(int block) {
    return methods.stream().flatMap(method -> method.grid(block, state).stream()).findFirst();
  }
}
