// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.host;

import anabranch.protocol.Internal;
import anabranch.protocol.Topic;
import anabranch.protocol.Topics;
import anabranch.protocol.model.Digest;
import anabranch.protocol.sums.SumTopics;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.Stream;

/**
 * The names of a server's runs and of the topics through which it reaches its members. None begins
 * with {@code <f>.}, so the single-run commands and their ACLs do not touch them.
 */
@Internal
public record RunNames(String federation) {
  private static final int HASH_DIGITS = 24;

  public Topics of(int run) {
    return new Topics(federation + "-run-" + run);
  }

  /** Holds the archive of a run's app. */
  public String app(int run) {
    return of(run).federation() + ".app";
  }

  public List<String> all(int run) {
    return Stream.concat(Stream.of(Topic.values()).map(of(run)::of), Stream.of(app(run))).toList();
  }

  public SumTopics shared(String id) {
    return new SumTopics(federation + "-runs.sums-" + id);
  }

  public String inbox(String member) {
    return federation + "-runs.inbox-" + hash(member);
  }

  public String outbox(String member) {
    return federation + "-runs.outbox-" + hash(member);
  }

  /** Holds the invitations of researchers and viewers. */
  public String researchers() {
    return federation + "-runs.researchers";
  }

  /**
   * @param key the public key of a researcher's invitation
   */
  public String requests(String key) {
    return federation + "-runs.requests-" + hash(key);
  }

  public String responses(String key) {
    return federation + "-runs.responses-" + hash(key);
  }

  /** Kafka refuses topics that differ only in dots and underscores, as names of members may. */
  private static String hash(String member) {
    byte[] name = member.getBytes(StandardCharsets.UTF_8);
    return Digest.ofContent(name, 0, name.length).toHex().substring(0, HASH_DIGITS);
  }
}
