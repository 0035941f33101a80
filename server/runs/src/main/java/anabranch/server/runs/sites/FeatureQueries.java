// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.kafka.security.Role;
import anabranch.protocol.Internal;
import anabranch.protocol.lowrank.SharedLowRank;
import anabranch.protocol.privacy.ExactSum;
import anabranch.server.runs.routes.ResultDecoder;
import anabranch.server.runs.store.Problems;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;

/**
 * Questions about what the members of a submission can do. The manager's thread answers them,
 * because it owns the mailboxes. The manager's lock guards this.
 */
@Internal
public final class FeatureQueries {
  private static final List<String> OF_SERVER =
      List.of(ExactSum.FEATURE, SharedLowRank.LAYOUT_FEATURE, ResultDecoder.FEATURE);

  /** One question. Await its answer without the manager's lock. */
  public record Query(
      List<String> sites, List<String> openers, CompletableFuture<Map<String, Object>> answer) {
    public Query(List<String> sites, List<String> openers) {
      this(sites, openers, new CompletableFuture<>());
    }

    public Map<String, Object> await() throws IOException {
      try {
        return answer.get();
      } catch (ExecutionException e) {
        throw new IOException(Problems.message(e.getCause()), e.getCause());
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while asking the sites");
      }
    }
  }

  private final List<Query> open = new ArrayList<>();

  public void add(Query query) {
    open.add(query);
  }

  public boolean isEmpty() {
    return open.isEmpty();
  }

  /** A member reports only once it has a mailbox. */
  public void openMailboxes(RunTopics topics) {
    for (Query query : open) {
      topics.mailboxes().open(query.sites());
      query.sites().forEach(site -> topics.admitToMailbox(site, Role.SITE));
      topics.mailboxes().open(query.openers());
      query.openers().forEach(opener -> topics.admitToMailbox(opener, Role.OPENER));
    }
  }

  public void answer(Mailboxes mailboxes) {
    for (Query query : open) {
      query
          .answer()
          .complete(
              Map.of(
                  "sites", featuresOf(query.sites(), mailboxes),
                  "openers", featuresOf(query.openers(), mailboxes),
                  "server", OF_SERVER));
    }
    open.clear();
  }

  public void fail(Exception cause) {
    open.forEach(query -> query.answer().completeExceptionally(cause));
    open.clear();
  }

  private static Map<String, List<String>> featuresOf(List<String> members, Mailboxes mailboxes) {
    Map<String, List<String>> features = new TreeMap<>();
    for (String member : members) {
      Outbox report = mailboxes.report(member);
      features.put(member, report == Outbox.EMPTY ? null : report.features());
    }
    return features;
  }
}
