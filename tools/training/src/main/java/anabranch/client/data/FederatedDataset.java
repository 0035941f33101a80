// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import anabranch.protocol.message.TrainingSettings;
import java.util.Map;

/**
 * A dataset with its default settings.
 *
 * @deprecated Use {@link anabranch.training.data.FederatedDataset}.
 */
@Deprecated
public record FederatedDataset(String name, Dataset train, Dataset test, Defaults defaults) {

  public int classes() {
    return train.classes();
  }

  /** The settings that suit a dataset. */
  public record Defaults(
      int clients,
      int cohort,
      int rounds,
      Partition partition,
      String architecture,
      Map<String, String> architectureSettings,
      TrainingSettings training) {

    public Defaults {
      architectureSettings = Map.copyOf(architectureSettings);
    }
  }
}
