// SPDX-License-Identifier: Apache-2.0
package anabranch.job.sums;

import anabranch.protocol.Bytes;
import anabranch.protocol.model.Digest;
import anabranch.protocol.privacy.ExactSum;
import anabranch.protocol.sums.SumRecord;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Pattern;

/** Collects the sites' answers in one turn of one run, one sum after the other. */
final class OpenTurn {

  private static final Pattern MASK_KEY = Pattern.compile("[0-9a-f]{64}:[0-9a-f]{208}");

  private final String id;
  private final int sites;
  private final Map<String, String> maskKeys = new HashMap<>();
  private final Set<String> answered = new HashSet<>();

  /** The number of the open sum. Every site and the server have all sums before it. */
  private int number = Integer.MAX_VALUE;

  private int epoch;

  // Of the open sum. The first answer sets them.
  private Bytes previous;
  private List<Integer> lengths;
  private long[] total;
  private boolean isLast;
  private boolean hasError;

  OpenTurn(String id, int sites) {
    this.id = id;
    this.sites = sites;
  }

  /** Returns what to publish. A record that is repeated or outdated has no effect. */
  Optional<SumRecord> take(String site, SumRecord record) {
    SumRecord.Head head = record.head();
    return switch (head.type()) {
      case JOIN -> join(site, head);
      case ANSWER ->
          epoch > 0 && head.epoch() == epoch && head.number() == number && answered.add(site)
              ? add(site, record)
              : Optional.empty();
      default -> malformed(site);
    };
  }

  /** A new mask key changes the masks of all sites, so they answer the open sum again. */
  private Optional<SumRecord> join(String site, SumRecord.Head head) {
    String key = head.maskKeys() == null ? null : head.maskKeys().get(site);
    if (key == null || !MASK_KEY.matcher(key).matches() || head.number() < 0 || head.stored() < 0) {
      return malformed(site);
    }
    if (key.equals(maskKeys.put(site, key))) {
      return Optional.empty();
    }
    // Once the turn has begun, the server has got further sums from the topic.
    number = Math.min(number, epoch == 0 ? Math.min(head.number(), head.stored()) : head.number());
    clear();
    return maskKeys.size() < sites
        ? Optional.empty()
        : Optional.of(SumRecord.start(id, number, ++epoch, maskKeys));
  }

  private Optional<SumRecord> add(String site, SumRecord answer) {
    Bytes body = answer.body();
    if (body.length() < Digest.LENGTH) {
      return malformed(site);
    }
    Bytes follows = new Bytes(body.array(), body.offset(), Digest.LENGTH);
    Bytes payload =
        new Bytes(body.array(), body.offset() + Digest.LENGTH, body.length() - Digest.LENGTH);
    Optional<List<Integer>> own = ExactSum.lengths(payload);
    if (own.isEmpty()) {
      return malformed(site);
    }
    if (total == null) {
      previous = Bytes.of(follows.toArray());
      lengths = own.get();
      isLast = answer.head().isLast();
    } else if (!previous.equals(follows)
        || !lengths.equals(own.get())
        || isLast != answer.head().isLast()) {
      return fault(
          "the states of the sites have diverged: all sites need the same release, and the decisions of an app may depend only on the sums");
    }
    hasError |= answer.head().hasError();
    total = ExactSum.addUpdate(total, payload, 1);
    return answered.size() < sites ? Optional.empty() : open();
  }

  private Optional<SumRecord> open() {
    float[] digest = new float[Digest.LENGTH];
    for (int i = 0; i < digest.length; i++) {
      digest[i] = previous.array()[i];
    }
    Optional<Bytes> sum = ExactSum.open(total, digest);
    if (sum.isEmpty()) {
      return fault(
          "the job cannot open a sum, because a mask is wrong: check the logs of the sites");
    }
    SumRecord published = SumRecord.sum(id, number++, epoch, isLast, hasError, sum.get());
    clear();
    return Optional.of(published);
  }

  private void clear() {
    answered.clear();
    total = null;
    hasError = false;
  }

  private Optional<SumRecord> malformed(String site) {
    return fault("%s has sent a malformed record: give it the server's release".formatted(site));
  }

  private Optional<SumRecord> fault(String problem) {
    return Optional.of(SumRecord.fault(id, problem));
  }
}
