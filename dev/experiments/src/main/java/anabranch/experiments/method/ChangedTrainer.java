// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.method;

import anabranch.client.train.LocalTrainer;
import anabranch.client.train.TrainingResult;
import anabranch.client.train.TrainingTask;
import anabranch.training.data.LocalData;
import anabranch.training.fleet.FleetClient;

/** A client's trainer with something done around it. */
record ChangedTrainer(long samples, Training training) implements LocalTrainer {

  interface Training {
    TrainingResult of(TrainingTask task) throws InterruptedException;
  }

  static FleetClient client(LocalData share, Training training) {
    return new FleetClient(new ChangedTrainer(share.train().size(), training), 0);
  }

  @Override
  public TrainingResult train(TrainingTask task) throws InterruptedException {
    return training.of(task);
  }
}
