// SPDX-License-Identifier: Apache-2.0
package anabranch.client.state;

import static java.util.stream.Collectors.toSet;

import anabranch.client.state.StateDirectory.Written;
import anabranch.client.state.StoredState.StoredUpdate;
import anabranch.client.state.StoredState.StoredVector;
import anabranch.client.state.StoredState.StoredVectors;
import anabranch.client.train.TrainingProgress;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.BlockVersion;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.RunStart;
import anabranch.protocol.model.Digest;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.storage.Restores;
import java.nio.file.Path;
import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * What one client must remember to be counted once: its session, the plan that it answered last,
 * the <em>pending</em> update, from the moment it is written until its receipt is taken or can no
 * longer come, and the vectors that its methods keep. An update is pending before its first record
 * is sent, so that after a crash the very same bytes are sent again: a job that has half of them
 * takes the other half, and one that has all counts the second copy as duplicate. Training again
 * instead could give other bytes.
 *
 * <p>What the methods keep of an update lies beside it, and takes the place of what they kept
 * before when the update is {@linkplain #folded() folded}. An update that was {@linkplain
 * #notFolded() not folded} changes nothing. Of one whose outcome is {@linkplain #lost() lost}
 * either may be true: {@link KeptVector.WhenLost} says what holds then.
 *
 * <p>In memory, or in a directory where it survives the process. Not safe for several threads.
 */
public final class ClientState implements AutoCloseable {

  private static final SecureRandom RANDOM = new SecureRandom();

  /** Null when the state is in memory. */
  private final StateDirectory directory;

  private final VectorStore vectorStore;

  /** What is on disk, or would be. */
  private StoredState stored;

  private StoredRun run;
  private boolean resumed;
  private PendingUpdate pending;

  private ClientState(
      StateDirectory directory, StoredState stored, boolean resumed, PendingUpdate pending) {
    this.directory = directory;
    this.vectorStore = directory == null ? new VectorStore.InMemory() : directory;
    this.stored = stored;
    this.run = directory == null ? StoredRun.NONE : directory.readRun();
    this.resumed = resumed;
    this.pending = pending;
  }

  /** A state that ends with the process; a new session begins. */
  public static ClientState inMemory(String federation, String clientId) {
    return new ClientState(null, begun(federation, clientId), false, null);
  }

  /**
   * The state in a directory, which is created if it is not there. It is locked until this is
   * closed.
   *
   * @throws StateException if the directory cannot be used, belongs to another client, is used by a
   *     running one, or holds a damaged state
   */
  public static ClientState open(Path directory, String federation, String clientId) {
    StateDirectory files = StateDirectory.open(directory);
    try {
      RunArchive.complete(directory);
      Optional<StoredState> found = files.read();
      if (found.isEmpty()) {
        // This reads run.json, which may be refused, before anything is written.
        ClientState begun = new ClientState(files, begun(federation, clientId), false, null);
        files.write(begun.stored);
        return begun;
      }
      StoredState stored = found.get();
      if (!stored.federation().equals(federation) || !stored.clientId().equals(clientId)) {
        throw new StateException(
            ("%s holds the state of client '%s' of federation '%s', not of '%s' of '%s': choose"
                    + " another directory")
                .formatted(
                    directory, stored.clientId(), stored.federation(), clientId, federation));
      }
      PendingUpdate pending = stored.pending() == null ? null : pending(stored.pending(), files);
      ClientState state = new ClientState(files, stored, true, pending);
      stored.allVectors().forEach(kept -> kept.readFrom(files));
      // A crash may have come between two files.
      state.deleteUnused();
      files.deleteUnfinished();
      return state;
    } catch (StateException e) {
      files.close();
      throw e;
    }
  }

  private static StoredState begun(String federation, String clientId) {
    long session = RANDOM.nextLong();
    while (session == 0) {
      session = RANDOM.nextLong();
    }
    return new StoredState(
        StoredState.FORMAT, federation, clientId, session, null, null, StoredVectors.NONE);
  }

  private static PendingUpdate pending(StoredUpdate update, StateDirectory files) {
    return new PendingUpdate(
        update.planId(),
        update.round(),
        update.sequence(),
        update.samples(),
        update.metrics(),
        update.receiptsSince(),
        update.acknowledged(),
        files.readRecords(update));
  }

  /** The number that all check-ins and updates of this client quote, not 0. */
  public long session() {
    return stored.session();
  }

  /** Whether this state belongs to the federation with this start and newest announcement. */
  public boolean belongsTo(RunStart start, Announcement newest) {
    return run.continuesWith(start, newest, stored);
  }

  /**
   * Drops the pending update, residuals and other state of lost rounds if the server was restored
   * from a backup. Personal models stay. Call this before {@link #enterRun}, for a run that this
   * state {@linkplain #belongsTo belongs to}.
   *
   * @return whether the server was restored
   */
  public boolean followRestore(Announcement newest) {
    long seen = Math.max(run.sequence(), pending == null ? 0 : pending.sequence());
    if (run.manifest().isEmpty() || !Restores.follows(newest.sequence(), seen)) {
      return false;
    }
    // The old sequence number stays, so that the restore is detected again after a crash.
    keep(new StoredRun(run.started(), run.manifest(), seen, StoredRun.AFTER_RESTORE));
    if (directory != null) {
      directory.deleteProgress();
    }
    store(null, null, stored.vectors().afterRestore());
    pending = null;
    return true;
  }

  /** Records that this state belongs to the federation with this start and newest announcement. */
  public void enterRun(RunStart start, Announcement newest) {
    keep(new StoredRun(start.at(), newest.manifest().toHex(), newest.sequence(), run.rollbacks()));
  }

  /**
   * Empties the state for a new federation. The session stays, because the client may have checked
   * in with it already.
   *
   * @return the directory to which the old state was moved; empty if the state is in memory
   */
  public Optional<Path> startAfresh() {
    Optional<Path> moved = Optional.ofNullable(directory).map(dir -> RunArchive.move(dir.path()));
    run = StoredRun.NONE;
    pending = null;
    resumed = false;
    store(null, null, StoredVectors.NONE);
    return moved;
  }

  /**
   * Drops all that methods keep if the model was rolled back since this client last answered a
   * plan. It holds parts of the undone updates, which the next update would apply again. Call this
   * before training, when no update is pending.
   *
   * @param announcement with the plan that is to be answered
   * @return whether anything was dropped
   */
  public boolean followRollbacks(Announcement announcement) {
    if (pending != null) {
      throw new IllegalStateException(
          "the update for plan %d is pending".formatted(pending.planId()));
    }
    long count = PlanExtras.rollbacks(announcement.plan());
    boolean drops =
        count != run.rollbacks()
            && run.rollbacks() != StoredRun.AFTER_RESTORE
            && !stored.vectors().all().isEmpty();
    if (drops) {
      // Before the count is stored, so that a crash in between cannot keep the vectors.
      store(stored.answered(), null, StoredVectors.NONE);
    }
    long sequence =
        run.manifest().isEmpty() ? 0 : Math.max(run.sequence(), announcement.sequence());
    keep(new StoredRun(run.started(), run.manifest(), sequence, count));
    return drops;
  }

  private void keep(StoredRun next) {
    if (directory != null && !next.equals(run)) {
      directory.write(next);
    }
    run = next;
  }

  /** Whether the session is from before this process. */
  public boolean isResumed() {
    return resumed;
  }

  /**
   * What the disk of its directory has free, in bytes.
   *
   * @return empty without a directory, and where the file system does not tell
   */
  public OptionalLong freeBytes() {
    return directory == null ? OptionalLong.empty() : directory.freeBytes();
  }

  /** Whether the plan has been answered: it must not be trained again. */
  public boolean hasAnswered(long planId) {
    return stored.answered() != null && stored.answered() == planId;
  }

  /** The update whose receipt has not come. */
  public Optional<PendingUpdate> pending() {
    return Optional.ofNullable(pending);
  }

  /**
   * What methods keep, for an update that is to be trained and encoded now.
   *
   * @param announcement with its plan
   * @param manifest of the announced model
   * @throws IllegalStateException while an update is pending, since its receipt decides about it
   */
  public MethodState methodState(Announcement announcement, ModelManifest manifest) {
    if (pending != null) {
      throw new IllegalStateException(
          "the update for plan %d is pending: no other can be trained".formatted(pending.planId()));
    }
    return new MethodState(vectorStore, stored.vectors(), announcement, manifest);
  }

  /**
   * Where a trainer keeps how far it has come with a plan's task. Without a directory that is
   * nowhere, and after {@link #prepare} nothing is left of it.
   *
   * @param announcement with its plan
   * @param samples that the trainer has: with others it is another task
   * @param trainBlocks that it trains: started again with less memory, a client takes another span
   */
  public TrainingProgress progress(
      Announcement announcement, long samples, List<Integer> trainBlocks) {
    if (directory == null) {
      return TrainingProgress.NONE;
    }
    // The same plan number on other weights is that of a federation that was begun anew.
    Digest weights =
        Digest.ofBlock(announcement.blocks().stream().map(BlockVersion::digest).toList());
    return directory.progress(
        "%s plan %d samples %d blocks %s weights %s"
            .formatted(
                stored.clientId(),
                announcement.plan().planId(),
                samples,
                trainBlocks,
                weights.toHex()));
  }

  /**
   * An update whose segments are to be encoded now.
   *
   * @param head the update without segments, part 0 of 1
   */
  public EncodedSegments newUpdate(ClientUpdate head) {
    return new EncodedSegments(head, directory == null ? null : directory.segments());
  }

  /**
   * Keeps an update before it is sent; from now on its plan is answered.
   *
   * @param announcement with its plan
   * @param records gone through once, and encoded one at a time
   * @param methods from which they were trained and encoded
   */
  public PendingUpdate prepare(
      Announcement announcement,
      long samples,
      Map<String, Double> metrics,
      Iterator<byte[]> records,
      MethodState methods) {
    Plan plan = announcement.plan();
    // The job's own clock, a moment before the plan at the latest.
    long receiptsSince =
        plan.draw() == null
            ? 0
            : announcement.blocks().stream().mapToLong(BlockVersion::publishedAt).max().orElse(0);

    EncodedParts encoded;
    Written written;
    if (directory == null) {
      List<byte[]> list = new ArrayList<>();
      records.forEachRemaining(list::add);
      encoded = new EncodedParts.InMemory(list);
      written = Written.NOWHERE;
    } else {
      written = directory.writeRecords(plan.planId(), records);
      encoded =
          new EncodedParts.InFile(directory.path().resolve(written.file()), written.lengths());
    }
    StoredUpdate update =
        new StoredUpdate(
            plan.planId(),
            plan.round(),
            announcement.sequence(),
            samples,
            metrics,
            receiptsSince,
            false,
            written.file(),
            written.lengths(),
            written.crc32c(),
            methods.written());
    store(plan.planId(), update, stored.vectors());
    if (directory != null) {
      directory.deleteProgress();
    }
    pending =
        new PendingUpdate(
            plan.planId(),
            plan.round(),
            announcement.sequence(),
            samples,
            metrics,
            receiptsSince,
            false,
            encoded);
    return pending;
  }

  /** The cluster has acknowledged all records of the pending update. */
  public void acknowledged() {
    store(stored.answered(), stored.pending().withAcknowledgement(), stored.vectors());
    pending = pending.withAcknowledgement();
  }

  /** The pending update is part of the model: what methods kept of it holds. */
  public void folded() {
    settle(stored.vectors().replacedBy(stored.pending().vectors()));
  }

  /** The pending update is no part of the model: what methods kept before it holds. */
  public void notFolded() {
    settle(stored.vectors());
  }

  /** Nobody knows what became of the pending update: each vector says itself what holds. */
  public void lost() {
    settle(stored.vectors().afterLossOf(stored.pending().vectors()));
  }

  private void settle(StoredVectors vectors) {
    store(stored.answered(), null, vectors);
    pending = null;
  }

  private void store(Long answered, StoredUpdate update, StoredVectors vectors) {
    stored =
        new StoredState(
            StoredState.FORMAT,
            stored.federation(),
            stored.clientId(),
            stored.session(),
            answered,
            update,
            vectors);
    if (directory != null) {
      directory.write(stored);
    }
    deleteUnused();
  }

  private void deleteUnused() {
    vectorStore.deleteVectorsExcept(stored.allVectors().map(StoredVector::file).collect(toSet()));
    if (directory != null) {
      directory.deleteRecordsExcept(stored.pending() == null ? null : stored.pending().file());
    }
  }

  /** Gives the directory free; what is in it stays. */
  @Override
  public void close() {
    if (directory != null) {
      directory.close();
    }
  }

  /**
   * What a method has kept of a model in the directory of a client that does not run, by block
   * index.
   *
   * @throws StateException as {@link #open}
   */
  public static Map<Integer, float[]> kept(Path directory, KeptVector kept, Announcement model) {
    Map<Integer, float[]> found = new HashMap<>();
    try (StateDirectory files = StateDirectory.open(directory)) {
      Optional<StoredVectors> held =
          files
              .read()
              .map(StoredState::vectors)
              .filter(vectors -> vectors.model().equals(model.manifest().toHex()));
      for (BlockVersion block : model.blocks()) {
        held.flatMap(vectors -> vectors.of(kept, block.block()))
            .ifPresent(vector -> found.put(block.block(), vector.readFrom(files)));
      }
    }
    return found;
  }
}
