// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.notice;

import anabranch.protocol.codec.BoundedError;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientFeature;
import anabranch.protocol.message.Lossless;
import anabranch.protocol.message.MethodTerms;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.PlanExtras;
import anabranch.protocol.message.UploadTerms;
import anabranch.protocol.model.FrozenBlocks;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.udf.round.ledger.Notes;
import anabranch.udf.round.ledger.SiteNotices;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.lifecycle.RollbackCount;
import anabranch.udf.round.registry.ClientRegistry;
import anabranch.udf.version.DownlinkPolicy;
import java.util.List;
import java.util.Set;

/** Names the cohort members that lack a feature which would have mattered in a round. */
public record OlderClients(
    ModelManifest manifest,
    ClientRegistry registry,
    SiteNotices notices,
    RollbackCount rollbacks,
    boolean sendInnovations,
    DownlinkPolicy downlink) {
  private static final int MAX_NAMED = 5;

  /** The text for the round's report; empty if there is nothing to say. */
  public String note(OpenRound round, boolean missedDeadline) {
    Plan plan = round.plan();
    boolean keepsState =
        plan.encoding().errorFeedback()
            || sendInnovations
            || !MethodTerms.nameIn(plan.training()).isEmpty();
    boolean hiddenBuffers =
        plan.protectionOrPlain().kind().hides()
            && round.segments().stream()
                .anyMatch(segment -> manifest.segments().get(segment).role() == Role.BUFFER);
    Set<String> everyone = round.cohort();
    Set<String> uninformed = notices.affectedSites();
    if (missedDeadline) {
      everyone.stream()
          .filter(client -> !round.submissions().containsKey(client))
          .forEach(uninformed::add);
    }
    boolean frozen =
        !FrozenBlocks.of(manifest).isEmpty()
            || round.submissions().values().stream().anyMatch(update -> update.tensors() != null);
    boolean fixed = UploadTerms.hasFixedTensors(plan);
    boolean packed =
        BoundedError.of(plan.encoding()).isPresent()
            || downlink != null && BoundedError.of(downlink.encoding()).isPresent()
            || Lossless.of(plan.training()).orElse(null) == Lossless.ALWAYS;
    return Notes.join(
        lacking(
            ClientFeature.PACKED,
            packed ? everyone : Set.of(),
            "those sites use neither bounded-error nor encoding.lossless"),
        lacking(
            ClientFeature.FIXED_UPLOADS,
            fixed ? everyone : Set.of(),
            "their data can decide what those sites send"),
        lacking(
            ClientFeature.TENSOR_LISTS,
            frozen && !fixed ? everyone : Set.of(),
            "those sites upload frozen tensors, which the round may then change"),
        lacking(
            ClientFeature.BUFFER_RANGE,
            hiddenBuffers ? everyone : Set.of(),
            "protected buffers use the narrow range, and those sites clamp values beyond it"),
        lacking(
            ClientFeature.ROLLBACK,
            keepsState && rollbacks.hasHappened() ? everyone : Set.of(),
            "residuals and method state from before the rollback are still in use"),
        lacking(
            ClientFeature.LOOKAHEAD,
            PlanExtras.hasLookahead(plan.training()) ? everyone : Set.of(),
            "those sites can ignore encoding.lookahead, and training can diverge"),
        lacking(
            ClientFeature.SKIP_REPORTS,
            uninformed,
            "those sites neither report a skipped round nor receive notices"));
  }

  private String lacking(ClientFeature feature, Set<String> clients, String consequence) {
    List<String> older =
        clients.stream()
            .map(registry::get)
            .filter(client -> client != null && !feature.isDeclaredBy(client))
            .map(ClientCheckIn::clientId)
            .toList();
    if (older.isEmpty()) {
      return "";
    }
    String named = String.join(", ", older.subList(0, Math.min(older.size(), MAX_NAMED)));
    return "upgrade %s%s: without the client feature %s, %s"
        .formatted(
            named,
            older.size() > MAX_NAMED ? " and %d more".formatted(older.size() - MAX_NAMED) : "",
            feature.keyword(),
            consequence);
  }
}
