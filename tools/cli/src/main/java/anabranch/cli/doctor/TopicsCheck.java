// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.doctor;

import anabranch.kafka.topics.Difference;
import anabranch.kafka.topics.TopicState;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Whether the topics are those of the table. A broker that creates topics by itself makes them with
 * one partition and without compaction: the model topic then grows until its oldest segments, and
 * with them the model, are deleted.
 */
final class TopicsCheck implements Check {

  /** Settings on which correctness rests; a difference in any other is worth a warning. */
  private static final Set<String> DECISIVE =
      Set.of(Difference.PARTITIONS, "cleanup.policy", "message.timestamp.type", "compression.type");

  private static final Set<String> AT_LEAST = Set.of("retention.ms", "delete.retention.ms");
  private static final String CREATE = "run 'anabranch topics create'";
  private static final String CORRECT =
      "run 'anabranch topics create --correct'; if partition counts differ, set them"
          + " in federation.yaml or recreate the topics";

  @Override
  public String name() {
    return "topics";
  }

  @Override
  public Finding examine(Examination examination) throws NotCheckedException {
    List<TopicState> states = examination.kafka().topics();
    Problems problems = new Problems();
    for (TopicState topic : states) {
      if (!topic.exists()) {
        problems.failed("%s is missing".formatted(topic.name()), CREATE);
      }
      for (Difference difference : topic.differences()) {
        String what =
            "%s: %s is %s, expected %s"
                .formatted(
                    topic.name(), difference.what(), difference.found(), difference.wanted());
        if (isDecisive(difference)) {
          problems.failed(what, CORRECT);
        } else {
          problems.warning(what, CORRECT);
        }
      }
    }
    String refused =
        states.stream()
            .flatMap(topic -> topic.refused().stream())
            .map(Difference::what)
            .distinct()
            .sorted()
            .collect(Collectors.joining(", "));
    return problems.orOk(
        name(),
        "all %d exist with the expected settings%s"
            .formatted(
                states.size(),
                refused.isEmpty()
                    ? ""
                    : ", except optional ones that the brokers refuse or ignore: " + refused));
  }

  private static boolean isDecisive(Difference difference) {
    return DECISIVE.contains(difference.what())
        || AT_LEAST.contains(difference.what()) && isLess(difference);
  }

  /** Kafka writes "for ever" as -1. */
  private static boolean isLess(Difference difference) {
    try {
      long found = Long.parseLong(difference.found());
      return found >= 0 && found < Long.parseLong(difference.wanted());
    } catch (NumberFormatException e) {
      return true;
    }
  }
}
