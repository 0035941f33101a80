// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import anabranch.training.data.Dataset;
import anabranch.training.fleet.FleetClient;
import anabranch.training.model.ModelDefinition;
import java.util.List;

/** Clients that all train the whole model. */
public class FleetWorkload implements Workload {

  private final ModelDefinition model;
  private final List<FleetClient> clients;
  private final Dataset measured;
  private final List<String> configuration;

  /**
   * @param measured samples on which accuracy is measured
   * @param configuration keys of {@code federation.yaml}, see {@link Workload#configuration}
   */
  public FleetWorkload(
      ModelDefinition model,
      List<FleetClient> clients,
      Dataset measured,
      List<String> configuration) {
    this.model = model;
    this.clients = List.copyOf(clients);
    this.measured = measured;
    this.configuration = List.copyOf(configuration);
  }

  @Override
  public final ModelDefinition model() {
    return model;
  }

  @Override
  public final List<FleetClient> clients() {
    return clients;
  }

  @Override
  public final Dataset measured() {
    return measured;
  }

  @Override
  public final List<String> configuration() {
    return configuration;
  }
}
