// SPDX-License-Identifier: Apache-2.0
package anabranch.client.model;

import anabranch.client.data.DataAdapters;
import anabranch.client.data.FederatedDataset;
import java.util.Map;

/**
 * Fits a built-in network to a dataset.
 *
 * @deprecated Use {@link anabranch.training.model.ModelChoice}.
 */
@Deprecated
public final class ModelChoice {

  private ModelChoice() {}

  public static ModelDefinition of(
      FederatedDataset data, String label, Map<String, String> settings) {
    return new ModelDefinition(
        anabranch.training.model.ModelChoice.of(DataAdapters.current(data), label, settings));
  }
}
