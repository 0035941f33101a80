// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Draw;
import anabranch.udf.round.registry.SilentClients;
import anabranch.udf.round.sampling.ClientSampling;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Whom a round has drawn, and how its plan says so.
 *
 * @param clientIds each once
 * @param draw by which each client finds out by itself, or null where the plan names them
 */
record CohortDraw(List<String> clientIds, Draw draw) {

  /**
   * Draws as many of the eligible clients as are wanted. On clients that let plans pass it does not
   * rely: they are drawn beside the others, and rest in most rounds, unless too few are left.
   *
   * @param eligible by client id
   * @param silent who has let plans pass
   * @param wanted at least 1, at most all
   * @param affordable how many may be drawn in all, at least as many as are wanted
   * @param round its number
   * @param seed of the round
   */
  static CohortDraw of(
      FederationPolicy policy,
      List<ClientCheckIn> eligible,
      SilentClients silent,
      int wanted,
      int affordable,
      long round,
      long seed) {
    List<ClientCheckIn> reliable = eligible;
    List<ClientCheckIn> doubted = List.of();
    if (silent.size() > 0) {
      Map<Boolean, List<ClientCheckIn>> parts =
          eligible.stream()
              .collect(Collectors.partitioningBy(client -> silent.isDoubted(client.clientId())));
      reliable = parts.get(false);
      doubted = parts.get(true);
    }
    if (!CohortLimits.isNamed(policy, wanted)) {
      int most = Math.min(2 * wanted, affordable);
      return byTicket(policy, reliable, doubted, wanted, most, seed);
    }
    if (reliable.size() >= policy.round().quorum()) {
      doubted = doubted.stream().filter(c -> !silent.rests(c.clientId(), round)).toList();
    }
    int first = Math.min(wanted, reliable.size());
    // As many as if all had the same chance, or as are missing.
    double chance = wanted / (double) (reliable.size() + doubted.size());
    int share = (int) Math.ceil(chance * doubted.size());
    int room = Math.min(affordable, Math.max(wanted, CohortLimits.MOST_NAMED)) - first;
    int beside = Math.min(Math.min(doubted.size(), room), Math.max(wanted - first, share));
    ClientSampling sampling = policy.cohort().sampling();
    return new CohortDraw(
        Stream.concat(
                draw(sampling, reliable, first, seed).stream(),
                draw(sampling, doubted, beside, seed).stream())
            .sorted()
            .toList(),
        null);
  }

  /** A plug-in's wrong draw would open rounds that wait for clients that cannot answer. */
  private static List<String> draw(
      ClientSampling sampling, List<ClientCheckIn> eligible, int count, long seed) {
    List<String> drawn = sampling.draw(eligible, count, seed);
    Set<String> distinct = new HashSet<>(drawn);
    long known = eligible.stream().filter(client -> distinct.contains(client.clientId())).count();
    if (drawn.size() != count || known != count) {
      throw new IllegalArgumentException(
          "cohort.sampling must return %d different eligible clients, but returned %s"
              .formatted(count, drawn));
    }
    return drawn;
  }

  /**
   * The clients with the lowest tickets: sequential Poisson sampling (Ohlsson 1998, Journal of
   * Official Statistics 14). Clients that are doubted find themselves drawn by the same limit, so
   * they are.
   *
   * @param most clients, those that are doubted included
   */
  private static CohortDraw byTicket(
      FederationPolicy policy,
      List<ClientCheckIn> reliable,
      List<ClientCheckIn> doubted,
      int wanted,
      int most,
      long seed) {
    Draw.Share share = policy.cohort().sampling().share();
    long[] tickets = tickets(reliable, share, seed);
    long[] others = tickets(doubted, share, seed);
    long limit = tickets.length < wanted ? Long.MAX_VALUE : highestOf(wanted, tickets);
    if (others.length > 0) {
      long[] all = LongStream.concat(Arrays.stream(tickets), Arrays.stream(others)).toArray();
      limit = Math.min(limit, highestOf(most, all));
    }
    List<String> drawn = new ArrayList<>(wanted);
    addUpTo(limit, reliable, tickets, wanted, drawn);
    addUpTo(limit, doubted, others, most, drawn);
    return new CohortDraw(drawn, new Draw(limit, share, policy.cohort().minSamples()));
  }

  private static long[] tickets(List<ClientCheckIn> clients, Draw.Share share, long seed) {
    return clients.stream()
        .mapToLong(client -> Draw.ticket(seed, share, client.clientId(), client.samples()))
        .toArray();
  }

  /** The highest of so many lowest tickets. */
  private static long highestOf(int count, long[] tickets) {
    PriorityQueue<Long> lowest = new PriorityQueue<>(Comparator.reverseOrder());
    for (long ticket : tickets) {
      if (lowest.size() < count) {
        lowest.add(ticket);
      } else if (ticket < lowest.peek()) {
        lowest.poll();
        lowest.add(ticket);
      }
    }
    return lowest.peek();
  }

  /**
   * More may have the last ticket, if their shares are beyond all measure: no round is made for
   * them.
   */
  private static void addUpTo(
      long limit, List<ClientCheckIn> clients, long[] tickets, int most, List<String> drawn) {
    for (int i = 0; i < tickets.length && drawn.size() < most; i++) {
      if (tickets[i] <= limit) {
        drawn.add(clients.get(i).clientId());
      }
    }
  }
}
