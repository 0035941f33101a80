// SPDX-License-Identifier: Apache-2.0
package anabranch.client.train;

import java.util.Comparator;
import java.util.List;

/**
 * The scores of clients that each train alone.
 *
 * @deprecated Use {@link anabranch.training.evaluation.LocalOnlyResult}.
 */
@Deprecated
public record LocalOnlyResult(List<Client> clients) {

  public LocalOnlyResult {
    clients = List.copyOf(clients);
  }

  /** One client's evaluations, one per round. */
  public record Client(long samples, List<Evaluation> evaluations) {

    public Client {
      evaluations = List.copyOf(evaluations);
    }

    public Evaluation last() {
      return evaluations.get(evaluations.size() - 1);
    }

    public Evaluation best() {
      return evaluations.stream().max(Comparator.comparingDouble(Evaluation::score)).orElseThrow();
    }
  }

  public double meanScore() {
    return clients.stream().mapToDouble(client -> client.last().score()).average().orElseThrow();
  }

  public double meanBestScore() {
    return clients.stream().mapToDouble(client -> client.best().score()).average().orElseThrow();
  }
}
