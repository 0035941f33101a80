// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.queue;

import anabranch.job.config.ConfigException;
import anabranch.kafka.security.Role;
import anabranch.server.runs.admission.RunSources;
import anabranch.server.runs.gateway.ResearcherAccess;
import anabranch.server.runs.gateway.ResearcherAccess.ForbiddenException;
import anabranch.server.runs.host.RunNames;
import anabranch.server.runs.sites.Inbox;
import anabranch.server.runs.store.Labels;
import anabranch.server.runs.store.Phase;
import anabranch.server.runs.store.Problems;
import anabranch.server.runs.store.Reason;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStatus;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.time.Instant;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * One seeded history of a server: first submissions, commands and faults, and then a calm in which
 * the operator resumes what is held up. It checks the real queue against its own notes.
 */
final class History {
  private static final List<String> SITES = List.of("east", "north", "west");
  static final RunNames NAMES = new RunNames("f");
  private static final int MOST_RUNS = 5;
  private static final int CALM_SECONDS = 3 * 3600;
  private static final byte[] STATISTICS = {'{', '}'};

  private static final List<Researcher> PEOPLE =
      List.of(
          person("all", Role.RESEARCHER, List.of()),
          person("easterner", Role.RESEARCHER, List.of("east")),
          person("of-two", Role.RESEARCHER, List.of("east", "north")),
          person("viewer", Role.VIEWER, List.of("north", "west")));

  private static final PrintWriter SILENT = new PrintWriter(Writer.nullWriter());

  /** What is true of a run, whatever the server says. */
  private static final class Truth {
    final Set<String> dataOf = new HashSet<>();
    boolean isAccepted;
    boolean mayBeDiscarded;
  }

  private interface Action {
    void take() throws IOException, ConfigException, ForbiddenException;
  }

  private final World world;
  private final MemoryStore store;
  private final SimulatedMembers members;
  private final SimulatedJobs jobs;
  private final ResearcherAccess access;
  private final QueueContext context;
  private final Map<Integer, Truth> truths = new TreeMap<>();
  private final Set<String> seen;
  private RunQueue queue;
  private boolean isInCommand;
  private int lastId;

  /**
   * @param seen gets the phases and reasons that occur
   */
  History(long seed, Set<String> seen) {
    this.seen = seen;
    world = new World(seed);
    store = new MemoryStore(world);
    members = new SimulatedMembers(world, SITES);
    jobs = new SimulatedJobs(world, members);
    access = new ResearcherAccess(store);
    context =
        new QueueContext(
            store,
            members,
            jobs,
            world,
            (who, action, run, detail) -> world.onDisk(() -> {}),
            (run, absent) ->
                Problems.require(
                    !run.current().without(absent).sites().isEmpty(), "no site is left"),
            () -> PEOPLE,
            1 + world.random.nextInt(3),
            "test",
            SILENT);
    world.meanwhile = this::command;
  }

  private static Researcher person(String name, Role role, List<String> sites) {
    return new Researcher(name, role, name, "User:" + name, sites, 2, 1 << 20, "then", null);
  }

  void play() {
    restart();
    double faults = world.pick(List.of(0.0, 0.3, 1.0, 1.0));
    world.faults = faults;
    for (int ticks = 10 + world.random.nextInt(30); ticks > 0; ticks--) {
      if (lastId < MOST_RUNS && world.chance(0.25)) {
        attempt(this::submit);
      }
      if (world.strikes(0.15)) {
        attempt(this::command);
      }
      tick(1 + world.random.nextInt(20));
    }
    world.faults = 0;
    attempt(() -> queue.drain(false));
    long end = world.seconds() + CALM_SECONDS;
    while (!isSettled()) {
      if (world.seconds() > end) {
        throw world.failure("runs do not finish: " + queue.runs());
      }
      helpRuns(faults > 0);
      tick(20);
    }
    checkEnd(faults > 0);
  }

  private void tick(int seconds) {
    world.pass(seconds);
    members.sites.values().forEach(site -> site.tick(jobs));
    jobs.tick();
    try {
      queue.step();
    } catch (IOException e) {
      attempt(() -> queue.showOutage(e.getMessage()));
    } catch (World.Crash e) {
      restart();
    }
    checkSafety();
  }

  private void attempt(Action action) {
    try {
      action.take();
    } catch (IOException | ConfigException | ForbiddenException | IllegalArgumentException e) {
      seen.add("a refused or failed request");
    } catch (World.Crash e) {
      restart();
    }
  }

  private void restart() {
    queue = null;
    world.lock = null;
    isInCommand = false;
    while (queue == null) {
      jobs.managerHasCrashed();
      try {
        store.reopen();
        queue = new RunQueue(context, NAMES);
      } catch (IOException | World.Crash e) {
        seen.add("a failed start");
      }
    }
    world.lock = queue;
  }

  /** Null stands for the operator. */
  private Researcher somebody(List<Researcher> people) {
    return world.chance(0.4) ? null : world.pick(people);
  }

  private void submit() throws IOException {
    Researcher who = somebody(PEOPLE.subList(0, 3));
    List<String> allowed = who == null || who.sites().isEmpty() ? SITES : who.sites();
    List<String> chosen = allowed.stream().filter(site -> world.chance(0.6)).toList();
    List<String> sites = chosen.isEmpty() ? List.of(world.pick(allowed)) : chosen;
    Integer model = lastId > 0 && world.chance(0.3) ? 1 + world.random.nextInt(lastId) : null;
    Integer statistics = lastId > 0 && world.chance(0.3) ? 1 + world.random.nextInt(lastId) : null;
    int needed = Math.max(1, sites.size() - (world.chance(0.25) ? 1 : 0));
    checkRoom(who);
    RunDefinition run =
        new RunSources(store)
            .admit(
                define(lastId + 1, sites, needed, who, model, statistics, world.now()),
                STATISTICS,
                who);
    Truth truth = new Truth();
    truths.put(++lastId, truth);
    truth.dataOf.addAll(sites);
    Stream.of(model, statistics)
        .filter(Objects::nonNull)
        .forEach(source -> truth.dataOf.addAll(truths.get(source).dataOf));
    sites.stream()
        .filter(site -> world.chance(0.08))
        .forEach(site -> members.sites.get(site).refused.add(run.id()));
    Run created = queue.create(run, null, new Labels(null, null));
    members.topics.add(run.id());
    queue.activate(created, true);
    queue.enqueue(run.id());
    truth.isAccepted = true;
  }

  private void checkRoom(Researcher who) {
    long places =
        queue.runs().stream()
            .filter(run -> who != null && run.definition().submitter().equals(who.name()))
            .map(Run::status)
            .filter(status -> status.outcome() == null || status.resumableUntil() != null)
            .filter(status -> status.reason().code() != Reason.Code.REFUSED)
            .count();
    try {
      queue.requireRoom(who);
    } catch (IllegalArgumentException e) {
      world.require(who != null && places >= who.maxQueued(), "a free place is denied");
      throw e;
    }
    world.require(who == null || places < who.maxQueued(), "a researcher exceeds their queue");
  }

  static RunDefinition define(
      int id,
      List<String> sites,
      int needed,
      Researcher who,
      Integer model,
      Integer statistics,
      Instant now) {
    Map<String, String> settings = new HashMap<>(Map.of("seed", "1"));
    RunDefinition.SITE_COUNTS.forEach(key -> settings.put(key, "" + needed));
    return new RunDefinition(
        id,
        "uid-" + id,
        NAMES.of(id).federation(),
        RunDefinition.TRAINING,
        statistics == null ? null : "statistics-" + statistics,
        "app",
        "code",
        List.of(),
        sites,
        List.of(),
        settings,
        settings,
        model == null ? null : model + ":final",
        now.toString(),
        who == null
            ? new RunDefinition.Origin(Researcher.OPERATOR, null, statistics)
            : new RunDefinition.Origin(who.name(), "upload", statistics),
        null,
        false);
  }

  /** A crash ends whatever the command has interrupted too. */
  private void command() {
    if (lastId == 0 || isInCommand) {
      return;
    }
    isInCommand = true;
    try {
      command(1 + world.random.nextInt(lastId), somebody(PEOPLE));
    } catch (IOException | ConfigException | ForbiddenException | IllegalArgumentException e) {
      seen.add("a refused or failed request");
    } finally {
      isInCommand = false;
    }
  }

  private void command(int id, Researcher who)
      throws IOException, ConfigException, ForbiddenException {
    Run run = who == null ? store.get(id) : access.owned(who, id);
    String name = who == null ? Researcher.OPERATOR : who.name();
    int choice = world.random.nextInt(who == null ? 10 : 6);
    truths.get(id).mayBeDiscarded |=
        choice < 2 && (who == null || name.equals(run.definition().origin().submitter()));
    switch (choice) {
      case 0 -> queue.stop(id, name);
      case 1 -> queue.delete(id, name);
      case 2, 3, 4 -> queue.resume(id, List.of(), null, who);
      case 5 -> queue.resume(id, List.of(world.pick(run.definition().sites())), null, who);
      case 6, 7 -> jobs.pause(id);
      default -> queue.drain(!store.isDrained());
    }
  }

  /** What an attentive operator does. A history without faults must not need it. */
  private void helpRuns(boolean hadFaults) {
    for (Run run : queue.runs()) {
      Phase phase = run.status().phase();
      if (phase == Phase.SUBMITTING) {
        attempt(() -> queue.delete(run.id(), Researcher.OPERATOR));
      } else if (phase == Phase.SUSPENDED || phase == Phase.PAUSED) {
        world.require(hadFaults, "a run is held up without a fault");
        attempt(() -> queue.resume(run.id(), List.of(), null, null));
      }
    }
  }

  private boolean isSettled() {
    return queue.runs().stream().allMatch(run -> run.status().phase() == Phase.REFUSED);
  }

  private void checkSafety() {
    world.require(jobs.live.size() <= context.maxRuns(), "there are more jobs than slots");
    truths.forEach(this::checkKept);
    for (Run run : store.runs()) {
      seen.add(run.status().phase().name());
      seen.add(String.valueOf(run.status().reason().code()));
    }
    if (world.chance(0.1)) {
      checkSight();
    }
  }

  private void checkSight() {
    for (Researcher who : PEOPLE) {
      try {
        access.visible(who).forEach(run -> checkSight(who, run.id()));
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
    for (SimulatedSite site : members.sites.values()) {
      for (Inbox.Offer offer : site.inbox.runs()) {
        PEOPLE.stream()
            .filter(who -> offer.readers().contains(who.name()))
            .forEach(who -> checkSight(who, offer.id()));
      }
    }
  }

  private void checkKept(int id, Truth truth) {
    if (!truth.isAccepted || truth.mayBeDiscarded) {
      return;
    }
    world.require(store.runs().stream().anyMatch(run -> run.id() == id), "a run has vanished");
    RunStatus status = store.get(id).status();
    boolean isKept =
        status.outcome() == RunStatus.State.FINISHED
            ? jobs.isOver(id)
            : members.topics.contains(id)
                && (status.outcome() == null || status.resumableUntil() != null);
    if (!isKept) {
      throw world.failure("a run is discarded without its owner or the operator: " + status);
    }
  }

  private void checkSight(Researcher who, int id) {
    if (!who.sites().isEmpty() && !who.sites().containsAll(truths.get(id).dataOf)) {
      throw world.failure(
          "%s sees run %d, with the data of %s".formatted(who.name(), id, truths.get(id).dataOf));
    }
  }

  private void checkEnd(boolean hadFaults) {
    tick(20);
    tick(20);
    checkSight();
    world.require(jobs.live.isEmpty(), "a job is left");
    for (Run run : store.runs()) {
      RunStatus status = run.status();
      List<SimulatedSite> sites = run.current().sites().stream().map(members.sites::get).toList();
      long willing = sites.stream().filter(site -> !site.refused.contains(run.id())).count();
      boolean isRunnable = willing >= run.current().neededSites();
      Truth truth = truths.get(run.id());
      if (truth.isAccepted
          && !truth.mayBeDiscarded
          && status.phase() != (isRunnable ? Phase.FINISHED : Phase.REFUSED)) {
        throw world.failure("a run has ended wrongly: " + status);
      }
      world.require(
          status.phase() != Phase.REFUSED || status.reason().remedy().equals("leave age out"),
          "a refusal has lost its remedy");
      world.require(
          status.isSuspended() == members.topics.contains(run.id()), "a run's topics are left");
    }
    boolean needsAll =
        store.runs().stream()
            .allMatch(run -> run.definition().neededSites() == run.definition().sites().size());
    for (SimulatedSite site : members.sites.values()) {
      world.require(site.isIdle(), "a site's slot is still taken");
      world.require(
          hadFaults || !needsAll || site.loads.values().stream().allMatch(count -> count == 1),
          "a site has loaded twice for an undisturbed run");
    }
  }
}
