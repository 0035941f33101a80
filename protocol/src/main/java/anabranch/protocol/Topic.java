// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol;

import static anabranch.protocol.Topic.Cleanup.COMPACT;
import static anabranch.protocol.Topic.Cleanup.DELETE;
import static anabranch.protocol.Topic.Partitioning.CONFIGURED;
import static anabranch.protocol.Topic.Partitioning.ONE;
import static anabranch.protocol.Topic.Party.CLIENT;
import static anabranch.protocol.Topic.Party.JOB;
import static anabranch.protocol.Topic.Party.OPERATOR;

import java.util.EnumSet;
import java.util.Locale;
import java.util.Set;

/**
 * The topics of a federation: what each carries, how it is kept, who writes and who reads it. The
 * tool that creates topics, the job's sources and sink and the doctor's look at permissions read it
 * here. {@link Topics} has the names.
 *
 * <p>The job reads what it writes as well: as it starts, its sink looks on these topics for
 * transactions that a predecessor left open.
 *
 * <p>The order of the constants is part of the job's state: new ones go to the end.
 */
public enum Topic {
  CLIENTS(
      "check-ins, key = client id",
      COMPACT.because("a job without state reads every client's newest check-in, and no more"),
      CONFIGURED.because("check-ins are small and few; a client's stay in order, by their key"),
      EnumSet.of(CLIENT),
      EnumSet.of(JOB, OPERATOR)),
  UPDATES(
      "client updates, key = client id",
      DELETE.because("an update is read once and has no successor that replaces it"),
      CONFIGURED.because(
          "the most source subtasks that can read at once; the parts of an update stay in order"),
      EnumSet.of(CLIENT),
      EnumSet.of(JOB, OPERATOR)),
  MODEL(
      "manifest and model segments, key = position in the ring of versions",
      COMPACT.because(
          "of each segment the ring's versions stay: the last whole version is never lost"),
      CONFIGURED.because(
          "partition = segment index mod partitions, so the number never changes; readers fetch"
              + " from all at once"),
      EnumSet.of(JOB, OPERATOR),
      EnumSet.of(CLIENT, JOB, OPERATOR)),
  DELTAS(
      "what leads from one version of a segment to the next, without keys",
      DELETE.because("compaction would take what a client that was away has to replay"),
      CONFIGURED.because(
          "partition = segment index mod partitions, so the number never changes; changes are"
              + " small, and each partition adds the mark that ends a transaction to every version"),
      EnumSet.of(JOB),
      EnumSet.of(CLIENT, JOB, OPERATOR)),
  PLANS(
      "announcements, key = position in the ring of announcements",
      COMPACT.because("the last announcements are all that anybody needs, for ever"),
      ONE.because("announcements are read in their order"),
      EnumSet.of(JOB, OPERATOR),
      EnumSet.of(CLIENT, JOB, OPERATOR)),
  ROUNDS(
      "round reports, key = round",
      DELETE.because("the federation's history"),
      ONE.because("reports are read in their order"),
      EnumSet.of(JOB),
      EnumSet.of(JOB, OPERATOR)),
  REJECTED(
      "why update records were refused, with their partition and offset",
      DELETE.because("a note is of use while people look for a cause"),
      ONE.because("a note has some hundred bytes; one partition takes many thousand a second"),
      EnumSet.of(JOB),
      EnumSet.of(JOB, OPERATOR)),
  CONTROL(
      "operators' commands, and what the job tells itself of transactions and stages",
      DELETE.because("a record is read once"),
      ONE.because("records are read in their order, so a missing one shows"),
      EnumSet.of(JOB, OPERATOR),
      EnumSet.of(JOB)),
  RECEIPTS(
      "what became of updates for plans that do not name their cohort, key = client id",
      COMPACT.because("a client that was away finds its newest receipt"),
      CONFIGURED.because(
          "as many as check-ins have: a client reads only the one in which its key lies"),
      EnumSet.of(JOB),
      EnumSet.of(CLIENT, JOB, OPERATOR)),
  ROSTER(
      "the clients' public keys, key = client id",
      COMPACT.because("a job without state reads to whom each name belongs, for ever"),
      ONE.because("enrolments and revocations are read in their order"),
      EnumSet.of(OPERATOR),
      EnumSet.of(JOB, OPERATOR)),
  AVERAGE(
      "the running mean of versions and the best one, key = segment and one of two slots",
      COMPACT.because("the newest two stay, so one is whole while the other is published"),
      ONE.because("it is written now and then, and the newest is the last that is whole"),
      EnumSet.of(JOB),
      EnumSet.of(CLIENT, JOB, OPERATOR));

  /** Who has to do with topics, each with rights of its own. */
  public enum Party {
    /** A participant that trains. */
    CLIENT,
    /** The Flink job. */
    JOB,
    /** Who initialises the model, exports it and looks at reports and refusals. */
    OPERATOR
  }

  /** What Kafka does with old records. */
  public enum Cleanup {
    /** The newest record of each key stays for ever. */
    COMPACT,
    /** Records go after a time. */
    DELETE;

    private Choice<Cleanup> because(String reason) {
      return new Choice<>(this, reason);
    }
  }

  /** How many partitions a topic has. */
  public enum Partitioning {
    /** One, whatever is configured. */
    ONE,
    /** As many as the federation's configuration says. */
    CONFIGURED;

    private Choice<Partitioning> because(String reason) {
      return new Choice<>(this, reason);
    }
  }

  /**
   * A property of a topic.
   *
   * @param value what was chosen
   * @param reason why, for people
   */
  public record Choice<T>(T value, String reason) {}

  private final String carries;
  private final Choice<Cleanup> cleanup;
  private final Choice<Partitioning> partitioning;
  private final Set<Party> writers;
  private final Set<Party> readers;

  Topic(
      String carries,
      Choice<Cleanup> cleanup,
      Choice<Partitioning> partitioning,
      Set<Party> writers,
      Set<Party> readers) {
    this.carries = carries;
    this.cleanup = cleanup;
    this.partitioning = partitioning;
    this.writers = writers;
    this.readers = readers;
  }

  /** What follows the federation's name and a dot in the topic's name. */
  public String suffix() {
    return name().toLowerCase(Locale.ROOT);
  }

  /** What lies on the topic and under which keys, for people. */
  public String carries() {
    return carries;
  }

  public Choice<Cleanup> cleanup() {
    return cleanup;
  }

  public Choice<Partitioning> partitioning() {
    return partitioning;
  }

  public boolean isWrittenBy(Party party) {
    return writers.contains(party);
  }

  public boolean isReadBy(Party party) {
    return readers.contains(party);
  }
}
