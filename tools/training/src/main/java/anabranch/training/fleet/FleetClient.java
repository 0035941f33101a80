// SPDX-License-Identifier: Apache-2.0
package anabranch.training.fleet;

import anabranch.client.train.LocalTrainer;
import anabranch.training.data.LocalData;
import anabranch.training.torch.TorchTrainer;
import java.util.List;

/**
 * What makes a member of a fleet different from the others.
 *
 * @param trainer with its own samples
 * @param memoryBytes memory that it declares, in bytes; 0 when it does not say
 */
public record FleetClient(LocalTrainer trainer, long memoryBytes) {

  /** Clients that say nothing of their memory and share a trainer. */
  public static List<FleetClient> sharing(TorchTrainer trainer, List<LocalData> shares) {
    return shares.stream().map(share -> new FleetClient(trainer.on(share), 0)).toList();
  }
}
