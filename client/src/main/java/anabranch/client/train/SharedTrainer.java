// SPDX-License-Identifier: Apache-2.0
package anabranch.client.train;

import anabranch.client.data.LocalData;

/**
 * The type of a lambda that was written as a {@link LocalTrainer} for release 7e029bc.
 *
 * @deprecated Implement {@link LocalTrainer#samples} and {@link LocalTrainer#train(TrainingTask)}.
 */
@Deprecated
@FunctionalInterface
public interface SharedTrainer extends LocalTrainer {

  @Override
  TrainingResult train(TrainingTask task, LocalData data) throws InterruptedException;
}
