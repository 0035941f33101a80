// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.sampling;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.udf.choice.Choice;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;

/** The first steps of a Fisher–Yates shuffle, without a copy of what may be millions of clients. */
@Choice(
    name = "uniform",
    purpose = "Selects sites with equal probability and weights them by sample count.")
public record Uniform() implements ClientSampling {

  @Override
  public List<String> draw(List<ClientCheckIn> eligible, int count, long seed) {
    // Where a shuffle would have put which client, of those that it would have moved.
    Map<Integer, Integer> moved = new HashMap<>();
    List<String> drawn = new ArrayList<>(count);
    SplittableRandom random = new SplittableRandom(seed);
    for (int i = 0; i < count; i++) {
      int at = i + random.nextInt(eligible.size() - i);
      drawn.add(eligible.get(moved.getOrDefault(at, at)).clientId());
      moved.put(at, moved.getOrDefault(i, i));
    }
    return drawn;
  }
}
