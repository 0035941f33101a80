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
      COMPACT.because("a job without state needs each site's latest check-in"),
      CONFIGURED.because("check-ins are small and infrequent"),
      EnumSet.of(CLIENT),
      EnumSet.of(JOB, OPERATOR)),
  UPDATES(
      "updates, key = client id",
      DELETE.because("updates do not replace each other"),
      CONFIGURED.because("limits the number of parallel source subtasks"),
      EnumSet.of(CLIENT),
      EnumSet.of(JOB, OPERATOR)),
  MODEL(
      "manifest and model segments, key = slot in the version ring",
      COMPACT.because("the latest full version never expires"),
      CONFIGURED.because("sites fetch from all partitions in parallel"),
      EnumSet.of(JOB, OPERATOR),
      EnumSet.of(CLIENT, JOB, OPERATOR)),
  DELTAS(
      "segment deltas between versions, no key",
      DELETE.because("a returning site must replay every delta"),
      CONFIGURED.because("deltas are small, and each partition adds a transaction marker"),
      EnumSet.of(JOB),
      EnumSet.of(CLIENT, JOB, OPERATOR)),
  PLANS(
      "announcements, key = slot in the announcement ring",
      COMPACT.because("only the latest announcements are needed"),
      ONE.because("preserves order"),
      EnumSet.of(JOB, OPERATOR),
      EnumSet.of(CLIENT, JOB, OPERATOR)),
  ROUNDS(
      "round reports, key = round",
      DELETE.because("the federation's history"),
      ONE.because("preserves order"),
      EnumSet.of(JOB),
      EnumSet.of(JOB, OPERATOR)),
  REJECTED(
      "rejection reasons, with each record's partition and offset",
      DELETE.because("only needed for troubleshooting"),
      ONE.because("records are small"),
      EnumSet.of(JOB),
      EnumSet.of(JOB, OPERATOR)),
  CONTROL(
      "operator commands and the job's transaction and stage records",
      DELETE.because("records are read once"),
      ONE.because("preserves order, so gaps can be detected"),
      EnumSet.of(JOB, OPERATOR),
      EnumSet.of(JOB)),
  RECEIPTS(
      "receipts for plans that do not list their cohort, key = client id",
      COMPACT.because("a returning site finds its latest receipt"),
      CONFIGURED.because("same as check-ins; a site reads only its own partition"),
      EnumSet.of(JOB),
      EnumSet.of(CLIENT, JOB, OPERATOR)),
  ROSTER(
      "public keys of sites, key = client id",
      COMPACT.because("a job without state needs each site's current key"),
      ONE.because("preserves order"),
      EnumSet.of(OPERATOR),
      EnumSet.of(JOB, OPERATOR)),
  AVERAGE(
      "averaged and best models, key = segment and slot",
      COMPACT.because("keeps two slots, so one is always complete"),
      ONE.because("preserves order; writes are infrequent"),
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
