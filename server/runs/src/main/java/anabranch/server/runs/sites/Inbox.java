// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.sites;

import anabranch.protocol.Internal;
import anabranch.protocol.privacy.KeyGroup;
import anabranch.server.runs.store.Run;
import anabranch.server.runs.store.RunDefinition;
import anabranch.server.runs.store.RunStatus;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Everything that the server currently asks of one site or unmasking server.
 *
 * @param groups the key groups of its masked runs, by id
 * @param suspended the uids of the runs that may come back; null if read from an inbox without any
 * @param begun the uids of the statistics, evaluations and analyses for which the site has read
 *     data
 * @param restores the times of the site's reports of a restore that the server has acted on
 * @param processes null unless the site states its processes
 */
@Internal
public record Inbox(
    List<Offer> runs,
    Map<String, Group> groups,
    @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> suspended,
    @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> begun,
    @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> restores,
    @JsonInclude(JsonInclude.Include.NON_NULL) SiteProcesses.Census processes) {
  static final String RUNNING = "running";

  public static Inbox empty() {
    return new Inbox(
        new ArrayList<>(),
        new HashMap<>(),
        new ArrayList<>(),
        new ArrayList<>(),
        new ArrayList<>(),
        null);
  }

  Inbox with(SiteProcesses.Census census) {
    return new Inbox(runs, groups, suspended, begun, restores, census);
  }

  /**
   * @param state {@code waiting}, {@code running} or {@code finished}
   * @param group the id of the key group, or null
   * @param attempt how often the run has been resumed
   * @param submitter a researcher's name, or {@code operator}
   * @param readers the researchers and viewers who see the run; null if they are not stated
   * @param encoding the run's preset, and the {@code encoding.*} keys that it sets; null if they
   *     are not stated
   * @param scheme {@code between-sites} if the sites mask among themselves; otherwise null
   * @param sites those that have not been left out; null if the inbox has no room for them yet
   * @param exposed the sites whose totals follow from this run and an earlier one without them
   * @param shared null if the run has a job of its own
   * @param countsNeededBy the key by which masked training shows each site's row count, or null
   */
  public record Offer(
      int id,
      String uid,
      String state,
      String task,
      String input,
      String app,
      String code,
      List<String> signatures,
      Map<String, String> extra,
      String protection,
      String noise,
      long seed,
      String group,
      @JsonInclude(JsonInclude.Include.NON_DEFAULT) int attempt,
      String submitter,
      @JsonInclude(JsonInclude.Include.NON_NULL) List<String> readers,
      @JsonInclude(JsonInclude.Include.NON_NULL) Map<String, String> encoding,
      @JsonInclude(JsonInclude.Include.NON_NULL) String scheme,
      @JsonInclude(JsonInclude.Include.NON_NULL) List<String> sites,
      @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> exposed,
      @JsonInclude(JsonInclude.Include.NON_NULL) Shared shared,
      @JsonInclude(JsonInclude.Include.NON_NULL) String countsNeededBy) {

    static Offer of(
        Run run,
        List<String> readers,
        Map<String, String> encoding,
        List<String> sites,
        List<String> exposed,
        Shared shared) {
      RunDefinition fixed = run.definition();
      String state = run.status().state() == RunStatus.State.RUNNING ? RUNNING : "waiting";
      return new Offer(
          fixed.id(),
          fixed.uid(),
          run.status().hasCompleted() ? "finished" : state,
          fixed.task(),
          fixed.input(),
          fixed.app(),
          fixed.code(),
          fixed.signatures(),
          fixed.extra(),
          fixed.effective().get("protection.kind"),
          fixed.effective().get("noise.by"),
          Long.parseLong(fixed.effective().get("seed")),
          run.status().group(),
          run.status().attempt(),
          fixed.submitter(),
          readers,
          encoding,
          fixed.masksBetweenSites() ? fixed.effective().get(RunDefinition.SCHEME) : null,
          sites,
          exposed,
          shared,
          RowCounts.neededBy(fixed));
    }
  }

  /**
   * How a site takes part in a run that shares a job.
   *
   * @param isInline whether the run's input comes here, and not on a topic
   * @param input in Base64; null unless the site needs it and the inbox has room
   * @param turn null unless the job is ready for the run
   */
  @JsonInclude(JsonInclude.Include.NON_NULL)
  public record Shared(boolean isInline, String input, Turn turn) {}

  /**
   * One turn of a run in a shared job.
   *
   * @param id random
   * @param job the name with which its topics begin
   * @param jobKey to which sites seal their records, or null
   * @param stored how many sums the server had when the turn began
   */
  public record Turn(String id, String job, String jobKey, int stored) {}

  /**
   * @param openers the agreed public keys; null until every server has contributed, and in a group
   *     without servers
   */
  public record Group(String members, Map<String, String> deals, String openers) {
    static Group of(KeyGroup group) {
      return new Group(
          group.members(),
          group.deals(),
          group.awaited().isEmpty() && !group.identities().isEmpty()
              ? group.openers().toString()
              : null);
    }

    public KeyGroup keys() {
      return new KeyGroup(members, deals);
    }
  }
}
