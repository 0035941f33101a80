// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol;

import java.util.regex.Pattern;

/**
 * The names of a federation's Kafka topics; {@link Topic} says what each is.
 *
 * @param federation name of the federation, 1 to 100 characters of {@code [A-Za-z0-9_-]}
 */
public record Topics(String federation) {

  private static final Pattern NAME = Pattern.compile("[A-Za-z0-9_-]{1,100}");

  public Topics {
    if (federation == null || !NAME.matcher(federation).matches()) {
      throw new IllegalArgumentException(
          "federation name '%s' must be 1 to 100 characters of A-Z a-z 0-9 _ -"
              .formatted(federation));
    }
  }

  /** The name of a topic. */
  public String of(Topic topic) {
    return federation + "." + topic.suffix();
  }

  /** The name of {@link Topic#CLIENTS}. */
  public String clients() {
    return of(Topic.CLIENTS);
  }

  /** The name of {@link Topic#UPDATES}. */
  public String updates() {
    return of(Topic.UPDATES);
  }

  /** The name of {@link Topic#MODEL}. */
  public String model() {
    return of(Topic.MODEL);
  }

  /** The name of {@link Topic#DELTAS}. */
  public String deltas() {
    return of(Topic.DELTAS);
  }

  /** The name of {@link Topic#PLANS}. */
  public String plans() {
    return of(Topic.PLANS);
  }

  /** The name of {@link Topic#ROUNDS}. */
  public String rounds() {
    return of(Topic.ROUNDS);
  }

  /** The name of {@link Topic#REJECTED}. */
  public String rejected() {
    return of(Topic.REJECTED);
  }

  /** The name of {@link Topic#CONTROL}. */
  public String control() {
    return of(Topic.CONTROL);
  }

  /** The name of {@link Topic#RECEIPTS}. */
  public String receipts() {
    return of(Topic.RECEIPTS);
  }

  /** The name of {@link Topic#ROSTER}. */
  public String roster() {
    return of(Topic.ROSTER);
  }

  /** The name of {@link Topic#AVERAGE}. */
  public String average() {
    return of(Topic.AVERAGE);
  }

  /** The prefix of the job's Kafka transactional ids; it never changes, see the protocol page. */
  public String transactionalIdPrefix() {
    return "anabranch-" + federation;
  }

  /** What the transactional ids of the job begin with: its sink has one subtask, number 0. */
  public String jobTransactions() {
    return transactionalIdPrefix() + "-0-";
  }

  /** The transactional id under which version 0 of the model is published. */
  public String initialTransaction() {
    return transactionalIdPrefix() + "-init";
  }

  /** The transactional id that the doctor tries; no job uses it. */
  public String doctorTransaction() {
    return transactionalIdPrefix() + ".doctor";
  }

  /** A topic that the doctor makes and deletes again. */
  public String doctor() {
    return federation + ".doctor";
  }

  /** The consumer group by which the job notes how far it has read; nobody joins it. */
  public String offsetsGroup() {
    return transactionalIdPrefix();
  }

  /** The consumer group of which the job is a member that runs the federation. */
  public String jobGroup() {
    return transactionalIdPrefix() + "-job";
  }
}
