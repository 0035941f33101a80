// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

/**
 * How a federation's job is started.
 *
 * @param parallelism at least 1, at most the slots of the cluster
 * @param stateBackend {@code hashmap} or {@code rocksdb}
 * @param savepoint to start from, or null
 * @param rewind whether a state that is older than the topics goes on under a new incarnation
 * @param takeOver whether a job that runs the federation is asked to end with its round
 * @param allowLostRounds whether a start without state may continue from older weights if the
 *     newest version cannot be rebuilt from the topics
 */
public record JobStart(
    int parallelism,
    String stateBackend,
    String savepoint,
    boolean rewind,
    boolean takeOver,
    boolean allowLostRounds) {

  /** One subtask of each operator, its state on the heap, no savepoint. */
  public static final JobStart PLAIN = new JobStart(1, "hashmap", null, false, false);

  /** A start that may not lose rounds. */
  public JobStart(
      int parallelism, String stateBackend, String savepoint, boolean rewind, boolean takeOver) {
    this(parallelism, stateBackend, savepoint, rewind, takeOver, false);
  }

  /** The same with permission to lose rounds. */
  public JobStart allowingLostRounds() {
    return new JobStart(parallelism, stateBackend, savepoint, rewind, takeOver, true);
  }

  /** The same with another parallelism. */
  public JobStart at(int newParallelism) {
    return new JobStart(newParallelism, stateBackend, savepoint, rewind, takeOver, allowLostRounds);
  }

  /** The same with another state backend. */
  public JobStart on(String backend) {
    return new JobStart(parallelism, backend, savepoint, rewind, takeOver, allowLostRounds);
  }

  /** The same from a savepoint. */
  public JobStart from(String path) {
    return new JobStart(parallelism, stateBackend, path, rewind, takeOver, allowLostRounds);
  }

  /** The same under a new incarnation. */
  public JobStart rewinding() {
    return new JobStart(parallelism, stateBackend, savepoint, true, takeOver, allowLostRounds);
  }

  /** The same behind the job that runs the federation. */
  public JobStart takingOver() {
    return new JobStart(parallelism, stateBackend, savepoint, rewind, true, allowLostRounds);
  }
}
