// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.protocol.codec.SegmentUpdate;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.ClientUpdate;
import anabranch.protocol.message.Plan;
import java.util.List;
import java.util.Map;

/** What an update says of itself, true or not. */
record Claims(
    String clientId,
    long session,
    long planId,
    long round,
    int part,
    int parts,
    long samples,
    Map<String, Double> metrics) {

  /** The truth, in one part. */
  static Claims truth(ClientCheckIn client, Plan plan) {
    return new Claims(
        client.clientId(),
        client.session(),
        plan.planId(),
        plan.round(),
        0,
        1,
        client.samples(),
        Map.of("loss", 1.0));
  }

  Claims as(String otherClient, long otherSession) {
    return new Claims(otherClient, otherSession, planId, round, part, parts, samples, metrics);
  }

  Claims answering(long otherPlan, long otherRound) {
    return new Claims(clientId, session, otherPlan, otherRound, part, parts, samples, metrics);
  }

  Claims part(int number, int of) {
    return new Claims(clientId, session, planId, round, number, of, samples, metrics);
  }

  Claims withSamples(long count) {
    return new Claims(clientId, session, planId, round, part, parts, count, metrics);
  }

  Claims withMetrics(Map<String, Double> others) {
    return new Claims(clientId, session, planId, round, part, parts, samples, others);
  }

  ClientUpdate over(List<SegmentUpdate> segments) {
    return new ClientUpdate(
        clientId, session, planId, round, part, parts, samples, metrics, segments);
  }
}
