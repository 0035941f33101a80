// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.MethodState;
import anabranch.client.state.StateException;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.codec.Affine;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.Segment;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;

/** Names a user's method in the exceptions that it throws. */
record GuardedMethod(ClientMethod method) implements ClientMethod {

  @Override
  public Set<String> names() {
    return call("names", method::names);
  }

  @Override
  public boolean isAskedForBy(Plan plan) {
    return call("isAskedForBy", () -> method.isAskedForBy(plan));
  }

  @Override
  public TrainingResult train(TrainingTask task, LocalTrainer trainer, MethodState state)
      throws InterruptedException {
    WatchedTrainer watched = new WatchedTrainer(trainer);
    try {
      return Objects.requireNonNull(method.train(task, watched, state), "it returned null");
    } catch (RuntimeException | LinkageError | AssertionError e) {
      // The method is not to blame for a failure of the trainer that it calls.
      throw e == watched.failure ? watched.failure : failure("train", e);
    }
  }

  @Override
  public boolean isSilent(int block, MethodState state) {
    return call("isSilent", () -> method.isSilent(block, state));
  }

  @Override
  public void beforeEncoding(Segment segment, float[] values, MethodState state) {
    run("beforeEncoding", () -> method.beforeEncoding(segment, values, state));
  }

  @Override
  public void afterEncoding(Segment segment, float[] values, double[] decoded, MethodState state) {
    run("afterEncoding", () -> method.afterEncoding(segment, values, decoded, state));
  }

  @Override
  public Optional<Affine> grid(int block, MethodState state) {
    return call("grid", () -> method.grid(block, state));
  }

  private <T> T call(String callback, Supplier<T> action) {
    try {
      return Objects.requireNonNull(action.get(), "it returned null");
    } catch (RuntimeException | LinkageError | AssertionError e) {
      throw failure(callback, e);
    }
  }

  private void run(String callback, Runnable action) {
    try {
      action.run();
    } catch (RuntimeException | LinkageError | AssertionError e) {
      throw failure(callback, e);
    }
  }

  /** A failure of the state directory stops the client, so it keeps its type. */
  private RuntimeException failure(String callback, Throwable cause) {
    return cause instanceof StateException fatal
        ? fatal
        : new ClientMethodException(method, callback, cause);
  }

  private static final class WatchedTrainer implements LocalTrainer {

    private final LocalTrainer trainer;
    private RuntimeException failure;

    WatchedTrainer(LocalTrainer trainer) {
      this.trainer = trainer;
    }

    @Override
    public long samples() {
      return trainer.samples();
    }

    @Override
    public TrainingResult train(TrainingTask task) throws InterruptedException {
      try {
        return trainer.train(task);
      } catch (RuntimeException e) {
        failure = e;
        throw e;
      }
    }

    @Override
    public TrainingResult evaluate(TrainingTask task) throws InterruptedException {
      return trainer.evaluate(task);
    }
  }
}
