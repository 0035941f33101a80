// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.testkit;

import anabranch.protocol.Bytes;
import anabranch.protocol.Topic;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.CommitProof;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.Order;
import anabranch.udf.message.PendingAnnouncement;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.message.RecordId;
import anabranch.udf.round.Coordinator;
import anabranch.udf.round.CoordinatorGauges;
import anabranch.udf.round.CoordinatorState;
import anabranch.udf.round.FederationPolicy;
import anabranch.udf.state.Places.Entries;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Supplier;

/** A coordinator with a clock that the test moves, and a memory of all it decided. */
public final class ControlPlane {

  /** Samples that a client declares when the test does not care. */
  public static final long SAMPLES = 10;

  /** Where the clock starts. */
  public static final long START = 1_000_000;

  /**
   * What a snapshot holds.
   *
   * @param state without the clients
   * @param clients in pages, by number
   */
  public record Snapshot(Bytes state, SortedMap<Integer, Bytes> clients) {}

  public final RecordingOutput output;
  private final ModelManifest manifest;
  private final FederationPolicy policy;
  private ClientPages clients = new ClientPages(new TreeMap<>());
  private Coordinator coordinator;
  private long now;
  private long nextOffset;

  private ControlPlane(
      ModelManifest manifest, FederationPolicy policy, RecordingOutput output, long now) {
    this.manifest = manifest;
    this.policy = policy;
    this.output = output;
    this.now = now;
  }

  private Coordinator coordinator(CoordinatorState state) {
    return new Coordinator(manifest, Models.manifestDigest(), policy, state, output);
  }

  /** A job without state; nothing has been read from the model topic. */
  public static ControlPlane fresh(FederationPolicy policy, List<Announcement> heads) {
    return fresh(Models.MANIFEST, policy, heads);
  }

  /** The same with a manifest of the same blocks. */
  public static ControlPlane fresh(
      ModelManifest manifest, FederationPolicy policy, List<Announcement> heads) {
    ControlPlane plane = new ControlPlane(manifest, policy, new RecordingOutput(), START);
    plane.coordinator = plane.coordinator(CoordinatorState.fresh(manifest, heads, START));
    return plane;
  }

  /** A job that has loaded version 0 and waits for clients. */
  public static ControlPlane loaded(FederationPolicy policy) {
    return loaded(Models.MANIFEST, policy);
  }

  /** The same with a manifest of the same blocks. */
  public static ControlPlane loaded(ModelManifest manifest, FederationPolicy policy) {
    ControlPlane plane = fresh(manifest, policy, List.of(Models.initial()));
    plane.load(0);
    return plane;
  }

  /** A job with an open plan: these clients have checked in. */
  public static ControlPlane running(FederationPolicy policy, String... clients) {
    ControlPlane plane = loaded(policy);
    for (String client : clients) {
      plane.checkIn(client);
    }
    return plane;
  }

  /** Reads all segments of a version of the model. */
  public void load(long version) {
    for (int segment = 0; segment < Models.MANIFEST.segments().size(); segment++) {
      receive(Models.loaded(segment, version, nextOffset++));
    }
  }

  public void checkIn(String client) {
    checkIn(client, SAMPLES);
  }

  public void checkIn(String client, long samples) {
    checkIn(client, samples, 0);
  }

  /**
   * @param memoryBytes that the client declares, 0 for none
   */
  public void checkIn(String client, long samples, long memoryBytes) {
    receive(
        new RecordHeader.CheckIn(
            new RecordId(Topic.CLIENTS, 0, nextOffset++, 0),
            UpdateBuilder.checkIn(client, samples, memoryBytes)));
  }

  /** A client that was there checks in under another session. */
  public void beginSession(String client) {
    ClientCheckIn before = UpdateBuilder.checkIn(client, SAMPLES);
    receive(
        new RecordHeader.CheckIn(
            new RecordId(Topic.CLIENTS, 0, nextOffset++, 0),
            new ClientCheckIn(
                client, before.session() + 1, before.status(), SAMPLES, 0, before.agent())));
  }

  /** A tombstone under the client's id. */
  public void leave(String client) {
    receive(new RecordHeader.Gone(new RecordId(Topic.CLIENTS, 0, nextOffset++, 0), client));
  }

  /** The client answers the open plan completely. */
  public RecordHeader.Update answer(String client) {
    return send(UpdateBuilder.answer(client, plan()));
  }

  /** Receives an update at the next offset. */
  public RecordHeader.Update send(UpdateBuilder update) {
    RecordHeader.Update header = update.header(nextOffset++);
    receive(header);
    return header;
  }

  public void receive(RecordHeader header) {
    coordinator.receive(header, now);
  }

  public void visible() {
    coordinator.visible(now);
  }

  /** A checkpoint with all that was announced so far is complete. */
  public void checkpoint() {
    coordinator.committed(coordinator.state().sequence(), now);
  }

  /** Reads that the only transaction of an announcement was committed. */
  public void committed(long sequence) {
    committed(new CommitProof(sequence, 1, true));
  }

  public void committed(CommitProof proof) {
    receive(new RecordHeader.Committed(new RecordId(Topic.CONTROL, 0, nextOffset++, 0), proof));
  }

  public CoordinatorState state() {
    return coordinator.state();
  }

  /** What is shown of the coordinator, by the names of its metrics. */
  public Map<String, Supplier<Number>> gauges() {
    return CoordinatorGauges.of(coordinator);
  }

  /** Time passes; the coordinator is woken whenever it asked to be. */
  public void pass(Duration time) {
    long until = now + time.toMillis();
    for (long wake = coordinator.wakeAt(now); wake <= until; wake = coordinator.wakeAt(now)) {
      now = Math.max(now + 1, wake);
      coordinator.wake(now);
    }
    now = Math.max(now, until);
  }

  /** The plan becomes visible and its deadline passes. */
  public void passDeadline() {
    visible();
    pass(PolicyBuilder.DEADLINE);
  }

  /** Goes on from its own snapshot, as after a failure, so much later. */
  public void restart(Duration outage) {
    Snapshot snapshot = snapshot();
    now += outage.toMillis();
    restore(snapshot);
    coordinator.resumeAfterRestore(now);
  }

  /** Takes the state of a snapshot, not yet told that it is a restart. */
  public void restore(Snapshot snapshot) {
    clients = new ClientPages(new TreeMap<>(snapshot.clients()));
    CoordinatorState state;
    try {
      state = CoordinatorState.read(manifest, snapshot.state().toArray());
      state.readClients(clients);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    coordinator = coordinator(state);
  }

  /** Another control plane in the same state, with an output of its own. */
  public ControlPlane twin() {
    return twin(policy);
  }

  /** The same under another configuration, not yet told that it is a restart. */
  public ControlPlane twin(FederationPolicy policy) {
    ControlPlane twin = new ControlPlane(manifest, policy, new RecordingOutput(), now);
    twin.restore(snapshot());
    twin.nextOffset = nextOffset;
    return twin;
  }

  public Snapshot snapshot() {
    try {
      coordinator.state().writeClients(clients);
      return new Snapshot(Bytes.of(coordinator.state().write(now)), new TreeMap<>(clients.pages()));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Keyed state as a cluster keeps it from snapshot to snapshot. */
  private record ClientPages(TreeMap<Integer, Bytes> pages) implements Entries<Integer, Bytes> {

    @Override
    public Bytes get(Integer number) {
      return pages.get(number);
    }

    @Override
    public void put(Integer number, Bytes page) {
      pages.put(number, page);
    }

    @Override
    public void remove(Integer number) {
      pages.remove(number);
    }

    @Override
    public List<Bytes> values() {
      return List.copyOf(pages.values());
    }
  }

  public Coordinator coordinator() {
    return coordinator;
  }

  public long now() {
    return now;
  }

  public Announcement announcement() {
    return output.drafts.get(output.drafts.size() - 1).announcement();
  }

  /** The open plan, as it was announced. */
  public Plan plan() {
    return Objects.requireNonNull(announcement().plan(), "no plan is open");
  }

  /** Reports of rounds, in order. */
  public List<RoundReport> reports() {
    return output.drafts.stream()
        .map(PendingAnnouncement::report)
        .filter(Objects::nonNull)
        .toList();
  }

  public RoundReport lastReport() {
    List<RoundReport> reports = reports();
    return reports.get(reports.size() - 1);
  }

  /**
   * The one order to fold a record's payload in a segment; null while there is none, and once it is
   * taken back.
   */
  public Order.Fold orderFor(RecordId id, int segment) {
    List<Order.Fold> orders =
        output.orders(Order.Fold.class).stream()
            .filter(order -> order.segment() == segment && order.payload().equals(id))
            .toList();
    boolean takenBack = orders.size() == 2 && orders.get(0).weight() == -orders.get(1).weight();
    if (orders.size() > 1 && !takenBack) {
      throw new AssertionError("several orders for one payload: " + orders);
    }
    return orders.isEmpty() || takenBack ? null : orders.get(0);
  }
}
