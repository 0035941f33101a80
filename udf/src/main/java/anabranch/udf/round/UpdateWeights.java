// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientFeature;
import anabranch.protocol.message.Protection;
import anabranch.protocol.message.SiteNotice;
import anabranch.udf.message.RecordHeader;
import anabranch.udf.round.lifecycle.OpenRound;
import anabranch.udf.round.update.Submission;
import anabranch.udf.round.update.UpdateWeight;
import java.util.List;
import java.util.Objects;

/** Decides what an update weighs. */
final class UpdateWeights {
  /** The largest weight of a round in which a client has yet to count its samples. */
  static final long UNKNOWN = Long.MAX_VALUE;

  private final FederationPolicy policy;
  private final CoordinatorState state;
  private final boolean acceptsProvisional;

  UpdateWeights(FederationPolicy policy, CoordinatorState state) {
    this.policy = policy;
    this.state = state;
    this.acceptsProvisional = policy.needsEarlyCount().isEmpty();
  }

  /** Whether the client's next update declares its samples, in place of its check-in. */
  boolean isProvisional(ClientCheckIn client) {
    return acceptsProvisional && ClientFeature.PROVISIONAL_COUNT.isDeclaredBy(client);
  }

  /**
   * Samples count up to what the client declares, what the federation allows, and what the round's
   * grid was made for.
   */
  long of(RecordHeader.Update update, ClientCheckIn client, OpenRound round) {
    if (round.plan().evaluates()) {
      return Math.min(
          Math.min(update.samples(), state.registry.sampleLimit(client.clientId())),
          round.maxWeight());
    }
    UpdateWeight weight = capped(update, client, round);
    if (!weight.cappedBy().isEmpty()) {
      state.notices.add(
          new SiteNotice(
              round.plan().round(),
              client.clientId(),
              SiteNotice.Kind.CAPPED,
              "weight capped at %d samples by %s".formatted(weight.value(), weight.cappedBy())));
    }
    return weight.value();
  }

  UpdateWeight capped(RecordHeader.Update update, ClientCheckIn client, OpenRound round) {
    return UpdateWeight.of(
        policy::weight,
        policy.round().maxSamples(),
        policy.round().maxWeightRatio(),
        update.samples(),
        isProvisional(client) ? update.samples() : client.samples(),
        state.registry.sampleLimit(client.clientId()),
        round.maxWeight());
  }

  /** Whether the weights of a cohort differ, and have to travel under the masks. */
  boolean arePooled(List<String> cohort) {
    return cohort.stream()
        .map(state.registry::get)
        .filter(Objects::nonNull)
        .anyMatch(this::hidesWeight);
  }

  /** Whether the operator has limited a weight that the job cannot see. */
  boolean evadesLimit(ClientCheckIn client, OpenRound round) {
    return hidesWeight(client)
        && !round.plan().evaluates()
        && state.registry.sampleLimit(client.clientId()) < Long.MAX_VALUE;
  }

  /** An update's rows for a message, such as "120 rows". */
  static String stated(Submission update, ClientCheckIn client) {
    return ClientFeature.HIDDEN_COUNT.isDeclaredBy(client) ? "rows" : update.samples() + " rows";
  }

  private boolean hidesWeight(ClientCheckIn client) {
    return policy.privacy().kind() == Protection.Kind.MASKED
        && policy.weight(policy.round().maxSamples()) > 1
        && ClientFeature.HIDDEN_COUNT.isDeclaredBy(client);
  }

  /** A hidden update is already multiplied by its weight, so the job cannot lower that. */
  boolean isOverweight(RecordHeader.Update update, ClientCheckIn client, OpenRound round) {
    return policy.clientsWeigh()
        && !round.plan().evaluates()
        && capped(update, client, round).value()
            < Math.min(update.samples(), round.plan().maxSamples());
  }
}
