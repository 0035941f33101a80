// SPDX-License-Identifier: Apache-2.0
package anabranch.client.train.torch;

import anabranch.client.data.DataAdapters;
import anabranch.client.data.LocalData;
import anabranch.client.model.ModelDefinition;
import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.protocol.message.Plan;
import anabranch.protocol.model.ModelManifest;
import anabranch.training.torch.AbsentLabelMasking;
import java.util.OptionalLong;

/**
 * Trains with DJL and PyTorch.
 *
 * @deprecated Use {@link anabranch.training.torch.TorchTrainer}.
 */
@Deprecated
public final class TorchTrainer implements LocalTrainer {

  private final anabranch.training.torch.TorchTrainer current;
  private final boolean masks;

  public TorchTrainer(DjlModel... own) {
    this(DjlModel.definitions(own), false);
  }

  private TorchTrainer(ModelDefinition[] own, boolean masks) {
    this.current = anabranch.training.torch.TorchTrainer.of(DjlModel.current(own));
    this.masks = masks;
  }

  public static TorchTrainer of(ModelDefinition... own) {
    return new TorchTrainer(own, false);
  }

  /** Returns a trainer that applies {@code training.mask-absent-labels} whatever the plan says. */
  public static TorchTrainer maskingAbsentLabels(DjlModel... own) {
    return new TorchTrainer(DjlModel.definitions(own), true);
  }

  /** Unlike the default, the result also takes part in evaluation rounds. */
  @Override
  public LocalTrainer on(LocalData data) {
    LocalTrainer bound = current.on(DataAdapters.current(data));
    return masks ? new AbsentLabelMasking(bound) : bound;
  }

  @Override
  public TrainingResult train(TrainingTask task, LocalData data) throws InterruptedException {
    return on(data).train(task);
  }

  public TrainingResult trainExits(TrainingTask task, LocalData data, double distillation)
      throws InterruptedException {
    return current.trainExits(
        masks ? AbsentLabelMasking.masked(task) : task, DataAdapters.current(data), distillation);
  }

  @Override
  public OptionalLong expectedMemory(ModelManifest manifest, Plan plan, LocalData data) {
    return on(data).expectedMemory(manifest, plan);
  }
}
