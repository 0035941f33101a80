// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.client.file.StateDict;
import anabranch.client.topic.AnnouncementReader;
import anabranch.client.topic.KafkaConnection;
import anabranch.client.topic.ModelCache;
import anabranch.client.topic.RoundReportReader;
import anabranch.local.versions.StoredVersions;
import anabranch.local.versions.StoredVersions.Located;
import anabranch.protocol.Topics;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Announcement;
import anabranch.protocol.message.ControlRecord;
import anabranch.protocol.message.RoundReport;
import anabranch.protocol.message.RunCommand;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.privacy.ModelKey;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.ExecutionException;
import java.util.function.Predicate;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.InterruptException;

/** Says to a federation's job, wherever it runs, what an operator wants of it. */
public record RemoteControl(KafkaConnection connection, Topics topics, Audit audit) {

  /** Gets each command before it is sent. If it throws, the command is not sent. */
  public interface Audit {
    /**
     * @param detail the command's argument, for people; empty if it has none
     */
    void record(RunCommand.Action action, String detail) throws IOException;
  }

  private static final Duration POLL = Duration.ofMillis(200);
  private static final Duration PATIENCE = Duration.ofSeconds(60);

  /** For a federation that has no audit record. */
  public RemoteControl(KafkaConnection connection, Topics topics) {
    this(connection, topics, (action, detail) -> {});
  }

  /**
   * Returns the job's answer, for people.
   *
   * @param number rounds, where the action takes some
   * @throws IllegalStateException if no job answers; the next one will do it
   */
  public String send(RunCommand.Action action, long number) {
    try (AnnouncementReader plans = new AnnouncementReader(connection, topics)) {
      String detail =
          switch (action) {
            case LIMIT -> "round.limit=" + number;
            case STOP_AFTER -> "%d more rounds".formatted(number);
            default -> "";
          };
      RunCommand command = new RunCommand(head(plans).sequence(), action, number, List.of());
      return words(send(plans, command, detail), action);
    }
  }

  /** The versions that {@link #rollBack(String)} can restore now. */
  public List<String> restorableVersions() {
    try (AnnouncementReader plans = new AnnouncementReader(connection, topics)) {
      Announcement head = head(plans);
      return new StoredVersions(connection, topics, manifest(head)).restorable(head);
    }
  }

  /**
   * Pauses, waits for the end of the open round, and has the values of a version published as the
   * next.
   *
   * @param version a number, or {@code best}
   * @throws IllegalStateException if the topics do not hold it. The run is then paused only if the
   *     open round has replaced that version
   */
  public String rollBack(String version) {
    try (AnnouncementReader plans = new AnnouncementReader(connection, topics)) {
      Announcement before = head(plans);
      ModelManifest manifest = manifest(before);
      new StoredVersions(connection, topics, manifest).require(version, before);
      Announcement head = pause(plans, before);
      Located found;
      try {
        found = new StoredVersions(connection, topics, manifest).locate(version, head);
      } catch (IllegalStateException e) {
        throw new IllegalStateException(e.getMessage() + "; the federation is paused", e);
      }
      return restore(plans, head, manifest, found, "version " + found.number());
    }
  }

  /**
   * The same with the weights in a safetensors or {@code .npz} file.
   *
   * @param key of an encrypted model, or {@link ModelKey#NONE}
   * @throws IllegalArgumentException if the file does not fit the model; the run is not paused then
   */
  public String rollBack(Path file, ModelKey key) throws IOException {
    StateDict weights = StateDict.read(file);
    try (AnnouncementReader plans = new AnnouncementReader(connection, topics)) {
      Announcement head = head(plans);
      ModelManifest manifest = manifest(head);
      Located staged = new StoredVersions(connection, topics, manifest).stage(weights, key, head);
      return restore(plans, pause(plans, head), manifest, staged, file.toString());
    }
  }

  /** Returns the newest announcement once no round is open. */
  private Announcement pause(AnnouncementReader plans, Announcement seen) {
    Announcement head =
        send(
            plans,
            new RunCommand(seen.sequence(), RunCommand.Action.PAUSE, 0, List.of()),
            "for a rollback");
    return head.plan() == null
        ? head
        : await(plans, news -> news.plan() == null, forTwoRounds(head));
  }

  private ModelManifest manifest(Announcement head) {
    try (ModelCache model = new ModelCache(connection, topics)) {
      return model.manifest(head);
    }
  }

  private String restore(
      AnnouncementReader plans,
      Announcement head,
      ModelManifest manifest,
      Located weights,
      String name) {
    Announcement answer =
        send(
            plans,
            new RunCommand(
                head.sequence(),
                RunCommand.Action.ROLLBACK,
                weights.number(),
                weights.segments().stream().map(StoredVersions.Found::place).toList()),
            "to " + name);
    if (answer.status().refusal() != null || !weights.isOf(answer, manifest)) {
      throw new IllegalStateException(
          "the newest version does not have the weights of %s: %s"
              .formatted(name, answer.stateReason()));
    }
    return "the weights of %s are restored; %s"
        .formatted(name, words(answer, RunCommand.Action.ROLLBACK));
  }

  /**
   * Has clients measure the newest version, behind the round that is open, and waits for the
   * report.
   *
   * @throws IllegalStateException if the job refuses, or nobody is there to be asked
   */
  public RoundReport evaluate() {
    try (AnnouncementReader plans = new AnnouncementReader(connection, topics);
        RoundReportReader reports = new RoundReportReader(connection, topics)) {
      reports.newest(1);
      Announcement answer =
          send(
              plans,
              new RunCommand(head(plans).sequence(), RunCommand.Action.EVALUATE, 0, List.of()),
              "");
      if (answer.status().refusal() != null) {
        throw new IllegalStateException("evaluate: refused, " + answer.status().refusal());
      }
      long end = System.nanoTime() + forTwoRounds(answer).toNanos();
      while (System.nanoTime() < end) {
        for (RoundReport report : reports.poll(POLL)) {
          if (report.plan() != null && report.plan().trainedBlocks().isEmpty()) {
            return report;
          }
        }
      }
      throw new IllegalStateException("the evaluation has not ended yet: see 'anabranch rounds'");
    }
  }

  /** The one that is open, and an evaluation behind it. */
  private static Duration forTwoRounds(Announcement head) {
    return PATIENCE.plusMillis(head.plan() == null ? 0 : 2 * head.plan().durationMillis());
  }

  private Announcement head(AnnouncementReader plans) {
    return plans.poll(Duration.ZERO).stream()
        .reduce((older, newer) -> newer)
        .orElseThrow(() ->
            new IllegalStateException(
                "federation '%s' has no model: run 'anabranch model init', or add --run ID for a submitted run"
                    .formatted(topics.federation())));
  }

  private Announcement send(AnnouncementReader plans, RunCommand command, String detail) {
    try {
      audit.record(command.action(), detail);
    } catch (IOException e) {
      throw new IllegalStateException(e.getMessage(), e);
    }
    try (KafkaProducer<byte[], byte[]> producer = connection.openProducer()) {
      producer
          .send(new ProducerRecord<>(topics.control(), Records.encode(new ControlRecord(command))))
          .get();
    } catch (ExecutionException e) {
      throw new IllegalStateException(
          "cannot write to %s, which requires an operator's permissions: %s"
              .formatted(topics.control(), e.getCause().getMessage()),
          e);
    } catch (InterruptedException e) {
      throw new InterruptException(e);
    }
    return await(plans, news -> news.status().answers() == command.action(), PATIENCE);
  }

  /** The newest announcement, once the wanted one has come. */
  private static Announcement await(
      AnnouncementReader plans, Predicate<Announcement> wanted, Duration patience) {
    long end = System.nanoTime() + patience.toNanos();
    while (System.nanoTime() < end) {
      List<Announcement> news = plans.poll(POLL);
      if (news.stream().anyMatch(wanted)) {
        return news.get(news.size() - 1);
      }
    }
    throw new IllegalStateException(
        ("no job has answered within %d s; the next job will apply the command, but"
                + " a rollback must be repeated")
            .formatted(patience.toSeconds()));
  }

  private static String words(Announcement answer, RunCommand.Action action) {
    String reason = answer.stateReason().replaceFirst("^" + action.answer(), "");
    return "%s at version %d%s"
        .formatted(
            answer.state().name().toLowerCase(Locale.ROOT),
            answer.modelVersion(),
            reason.isEmpty() ? "" : ": " + reason);
  }
}
