// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.queue;

import anabranch.protocol.privacy.KeyGroup;
import java.util.List;
import java.util.Map;

/**
 * Everything that the server currently asks of one site or unmasking server.
 *
 * @param groups the key groups of its masked runs, by id
 */
record Inbox(List<Offer> runs, Map<String, Group> groups) {
  static final String RUNNING = "running";

  /**
   * @param state {@code waiting}, {@code running} or {@code finished}
   * @param group the id of the key group, or null
   */
  record Offer(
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
      String group) {
    static Offer of(Run run) {
      RunDefinition fixed = run.definition();
      String state = run.status().state == RunStatus.State.RUNNING ? RUNNING : "waiting";
      return new Offer(
          fixed.id(),
          fixed.uid(),
          run.status().outcome == RunStatus.State.FINISHED ? "finished" : state,
          fixed.task(),
          fixed.input(),
          fixed.app(),
          fixed.code(),
          fixed.signatures(),
          fixed.extra(),
          fixed.effective().get("protection.kind"),
          fixed.effective().get("noise.by"),
          Long.parseLong(fixed.effective().get("seed")),
          run.status().group);
    }
  }

  /**
   * @param openers the agreed public keys; null until every server has contributed
   */
  record Group(String members, Map<String, String> deals, String openers) {
    static Group of(KeyGroup group) {
      return new Group(
          group.members(),
          group.deals(),
          group.awaited().isEmpty() ? group.openers().toString() : null);
    }

    KeyGroup keys() {
      return new KeyGroup(members, deals);
    }
  }
}
