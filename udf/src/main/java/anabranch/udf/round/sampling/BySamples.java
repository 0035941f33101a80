// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.sampling;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Draw;
import anabranch.udf.choice.Choice;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.SplittableRandom;

/**
 * One after the other is drawn by its share of the samples that are left: the clients with the
 * least of −ln(u)/samples, u uniform in (0, 1] (Efraimidis and Spirakis 2006).
 */
@Choice(
    name = "by-samples",
    purpose =
        "Selects sites in proportion to their declared sample counts and weights them"
            + " equally. The counts are not bounded, so use it with trusted sites only.",
    source = "Li et al., arXiv 1907.02189, section 3.3")
public record BySamples() implements ClientSampling {

  private record Ticket(String clientId, double time) {}

  @Override
  public List<String> draw(List<ClientCheckIn> eligible, int count, long seed) {
    SplittableRandom random = new SplittableRandom(seed);
    List<Ticket> tickets = new ArrayList<>();
    for (ClientCheckIn client : eligible) {
      double time = -StrictMath.log(1 - random.nextDouble()) / client.samples();
      tickets.add(new Ticket(client.clientId(), time));
    }
    return tickets.stream()
        .sorted(Comparator.comparingDouble(Ticket::time))
        .limit(count)
        .map(Ticket::clientId)
        .toList();
  }

  @Override
  public Draw.Share share() {
    return Draw.Share.SAMPLES;
  }

  @Override
  public long weight(long samples) {
    return 1;
  }
}
