// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.protocol.message.ProtocolVersion;
import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.sites.Outbox;
import anabranch.server.runs.store.Provenance;
import anabranch.server.runs.store.SiteState;
import anabranch.server.runs.store.SiteState.Kind;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/** Behaves as {@code anabranch site} does: it has slots, loads its data, fails and refuses. */
final class SimulatedSite {
  final String name;
  final int slots;
  final Set<Integer> refused = new HashSet<>();
  final Map<Integer, Integer> loads = new HashMap<>();
  Inbox inbox = Inbox.empty();
  Outbox report = Outbox.EMPTY;
  boolean runsTwice;
  final Map<String, Provenance> provenance = new HashMap<>();

  private final World world;
  private final int loadSeconds;
  private final Set<Integer> failed = new HashSet<>();
  private final Set<Integer> finished = new HashSet<>();
  private final Map<Integer, Integer> attempts = new HashMap<>();

  /** When each process has loaded. */
  private final Map<Integer, Long> processes = new HashMap<>();

  private final Set<Integer> checkedIn = new HashSet<>();
  private long awayUntil;
  private long heardAt = Long.MIN_VALUE / 2;

  SimulatedSite(String name, World world) {
    this.name = name;
    this.world = world;
    this.slots = world.pick(List.of(1, 1, 2));
    this.loadSeconds = world.pick(List.of(0, 0, 20, 75, 180));
  }

  boolean isOnline() {
    return world.seconds() - heardAt < 80;
  }

  boolean trains(int run) {
    return checkedIn.contains(run);
  }

  boolean isIdle() {
    return processes.isEmpty();
  }

  void tick(SimulatedJobs jobs) {
    if (world.strikes(0.005)) {
      awayUntil = world.seconds() + world.random.nextInt(400);
      List.copyOf(processes.keySet()).forEach(this::stop);
    }
    if (world.faults > 0 && world.seconds() < awayUntil || world.strikes(0.15)) {
      return;
    }
    List<Integer> offered = inbox.runs().stream().map(Inbox.Offer::id).toList();
    failed.retainAll(offered);
    processes.keySet().retainAll(offered);
    checkedIn.retainAll(offered);
    Map<String, SiteState> states = new HashMap<>();
    inbox.runs().forEach(offer -> states.put(offer.uid(), advance(offer, jobs)));
    report =
        new Outbox(
            "",
            slots,
            states,
            null,
            ProtocolVersion.CURRENT,
            null,
            "0.5",
            20,
            null,
            provenance,
            null,
            null,
            null);
    heardAt = world.seconds();
  }

  private SiteState advance(Inbox.Offer offer, SimulatedJobs jobs) {
    int run = offer.id();
    if (!Objects.equals(attempts.put(run, offer.attempt()), offer.attempt())) {
      failed.remove(run);
    }
    if (finished.contains(run)) {
      return SiteState.of(Kind.FINISHED);
    }
    if (offer.state().equals("finished") && !loads.containsKey(run)) {
      return new SiteState("absent", "", null, null);
    }
    if (refused.contains(run)) {
      return new SiteState("refused", "a rule: leave age out", "leave age out", null);
    }
    if (processes.containsKey(run) && world.strikes(0.01)) {
      failed.add(run);
    }
    if (failed.contains(run) || offer.state().equals("waiting")) {
      stop(run);
      return SiteState.of(failed.contains(run) ? Kind.FAILED : Kind.READY);
    }
    if (!processes.containsKey(run) && processes.size() < slots) {
      processes.put(run, world.seconds() + loadSeconds);
      loads.merge(run, 1, Integer::sum);
    }
    if (!processes.containsKey(run)) {
      return SiteState.of(Kind.READY);
    }
    if (world.seconds() >= processes.get(run) && checkedIn.add(run)) {
      jobs.checkIn(run, name);
    }
    if (trains(run) && jobs.isOver(run)) {
      stop(run);
      finished.add(run);
      return SiteState.of(Kind.FINISHED);
    }
    return SiteState.of(Kind.RUNNING);
  }

  private void stop(int run) {
    processes.remove(run);
    checkedIn.remove(run);
  }
}
