// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import anabranch.client.state.KeptVector;
import anabranch.client.state.MethodState;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.codec.Affine;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.Segment;
import java.util.Optional;
import java.util.Set;

/**
 * Something that a client keeps, and that changes what it trains or sends. What it keeps are {@link
 * KeptVector}s of each block. It reads and writes them through a {@link MethodState}; what it has
 * written holds once the receipt says that the update was folded, through any crash.
 *
 * <p>A {@link ClientMethodProvider} or {@code ParticipantSettings.withMethods} registers a method.
 * If it throws, the client skips the round and the stored vectors keep their previous values.
 *
 * <p>It has no fields that change: one instance serves all clients of a process.
 */
public interface ClientMethod {

  /** The values of {@code training.method} that ask for it. */
  default Set<String> names() {
    return Set.of();
  }

  /**
   * Whether a plan asks for it, by its name, by its encoding or by an entry of its training's
   * extras.
   */
  default boolean isAskedForBy(Plan plan) {
    return names().contains(MethodTerms.nameIn(MethodTerms.forClient(plan.training())));
  }

  /**
   * Trains a task, as it is or as the method changes it. Pruning masks, gradient tracking and
   * personal models do their part here.
   *
   * @param task with the weights that were received
   * @param trainer may be asked several times, or with another task
   * @return what the update is about: weights of the same blocks, as if trained from those received
   */
  default TrainingResult train(TrainingTask task, LocalTrainer trainer, MethodState state)
      throws InterruptedException {
    return trainer.train(task);
  }

  /**
   * Whether the update says nothing of a trained block but its buffers. Asked after {@link #train}.
   *
   * @param block index in the manifest
   */
  default boolean isSilent(int block, MethodState state) {
    return false;
  }

  /**
   * Changes what is encoded. Called for each segment of the trained blocks, block by block; not for
   * buffers, which are sent as they are.
   *
   * @param values changes or weights, as the plan's reference says; those of the segment are the
   *     first, what lies behind them means nothing
   */
  default void beforeEncoding(Segment segment, float[] values, MethodState state) {}

  /**
   * Learns what the update says of a segment.
   *
   * @param values as they were encoded, again from index 0
   * @param decoded what the job reads in their place
   */
  default void afterEncoding(
      Segment segment, float[] values, double[] decoded, MethodState state) {}

  /** The grid on which all values of a block are sent, in place of one that is fitted to them. */
  default Optional<Affine> grid(int block, MethodState state) {
    return Optional.empty();
  }
}
