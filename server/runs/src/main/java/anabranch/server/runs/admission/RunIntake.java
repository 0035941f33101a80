// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.admission;

import anabranch.job.config.ConfigException;
import anabranch.protocol.Internal;
import anabranch.server.runs.audit.AuditLog;
import anabranch.server.runs.host.RunHost;
import anabranch.server.runs.host.RunSettings;
import anabranch.server.runs.queue.RunQueue;
import anabranch.server.runs.sites.KafkaMembers;
import anabranch.server.runs.sites.RunTopics;
import anabranch.server.runs.store.Labels;
import anabranch.server.runs.store.Researcher;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunStore;
import anabranch.server.runs.store.Submission;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import org.apache.flink.util.ExceptionUtils;
import org.apache.kafka.common.errors.TimeoutException;

/**
 * Takes submissions. They wait for the brokers and for the files of the server's configuration, so
 * they take turns outside the queue's lock, with Kafka clients of their own. In each method, the
 * researcher is null for the operator.
 */
@Internal
public final class RunIntake implements AutoCloseable {
  private interface Step<T> {
    T apply(RunAdmission admission) throws ConfigException, IOException;
  }

  private final RunQueue queue;
  private final RunStore store;
  private final RunSettings settings;
  private final RunHost host;
  private final KafkaMembers members;
  private final AuditedRuns audited;

  /** Taken before the queue's lock. */
  private final Lock turn = new ReentrantLock();

  /** Null until it is needed. */
  private RunTopics topics;

  public RunIntake(
      RunQueue queue,
      RunStore store,
      RunSettings settings,
      RunHost host,
      KafkaMembers members,
      AuditLog audit) {
    this.queue = queue;
    this.store = store;
    this.settings = settings;
    this.host = host;
    this.members = members;
    this.audited = new AuditedRuns(store, audit);
    audited.describeAll();
  }

  /**
   * Creates a run and its topics. Unless it shares a job, the caller publishes the model, and then
   * calls {@link RunQueue#enqueue}.
   *
   * @param upload null for the operator
   */
  public RunAdmission.Admitted submit(
      Submission request, Labels labels, Researcher researcher, String upload)
      throws ConfigException, IOException {
    labels.check();
    return inTurn(
        researcher,
        admission -> {
          RunAdmission.Admitted admitted =
              admission.admit(request, check(admission, request), upload);
          create(admitted, request, labels);
          admitted.warnings().addAll(queue.warnings());
          return admitted;
        });
  }

  private void create(RunAdmission.Admitted admitted, Submission request, Labels labels)
      throws IOException {
    Run run = queue.create(admitted.run(), request, labels);
    boolean isWhole = false;
    try {
      audited.recordSubmission(run);
      topics.create(run, admitted.config(), request);
      members.adopt(run);
      isWhole = true;
    } finally {
      queue.activate(run, isWhole);
    }
  }

  public RunAdmission.Draft preview(Submission request, Researcher researcher)
      throws ConfigException, IOException {
    return inTurn(researcher, admission -> check(admission, request));
  }

  private RunAdmission.Draft check(RunAdmission admission, Submission request)
      throws ConfigException, IOException {
    queue.requireRoom(admission.researcher());
    return admission.check(request);
  }

  /** Returns the sites and the unmasking servers that a submission would involve. */
  public Map<String, List<String>> members(Submission request, Researcher researcher)
      throws ConfigException, IOException {
    return inTurn(researcher, admission -> admission.members(request));
  }

  private <T> T inTurn(Researcher researcher, Step<T> step) throws ConfigException, IOException {
    turn.lock();
    try {
      queue.requireOpen();
      if (topics == null) {
        topics = new RunTopics(settings.server(), host);
      }
      return step.apply(new RunAdmission(store, settings, topics, members::report, researcher));
    } catch (IOException | RuntimeException e) {
      failIfSlow(e);
      throw e;
    } finally {
      turn.unlock();
      if (queue.isClosed()) {
        close();
      }
    }
  }

  /** Explains a timeout of Kafka, after which the submission has left no run behind. */
  public static void failIfSlow(Exception problem) throws IOException {
    Optional<TimeoutException> timeout =
        ExceptionUtils.findThrowable(problem, TimeoutException.class);
    if (timeout.isPresent()) {
      throw new IOException(
          ("the server's Kafka broker is slow or unreachable, perhaps because its machine is"
                  + " overloaded (%s). No run was queued, so you can repeat the submission")
              .formatted(timeout.get().getMessage()),
          problem);
    }
  }

  /** A submission that is under way closes the clients when it ends. */
  @Override
  public void close() {
    if (turn.tryLock()) {
      try {
        RunTopics open = topics;
        topics = null;
        if (open != null) {
          open.close();
        }
      } finally {
        turn.unlock();
      }
    }
  }
}
