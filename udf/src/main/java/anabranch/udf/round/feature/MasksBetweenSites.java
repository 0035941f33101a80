// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.Bytes;
import anabranch.protocol.Internal;
import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.MaskKey;
import anabranch.protocol.message.SiteNotice;
import anabranch.protocol.message.Ticket;
import anabranch.protocol.privacy.Tickets;
import anabranch.udf.round.lifecycle.RoundView;
import anabranch.udf.round.section.StateSection;
import anabranch.udf.round.section.StoredValues;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;

/**
 * Relays the keys with which sites mask among themselves. Their masks cancel in the sum of the
 * whole cohort, so the round closes like a plain one.
 */
@Internal
public final class MasksBetweenSites implements RoundFeature, StateSection {
  private final FeatureContext context;
  private boolean isOn;

  /** From each site's latest check-in. */
  private final Map<String, MaskKey> offered = new TreeMap<>();

  /** Those of the open plan, which stay fixed while the sites offer new ones. */
  private final Map<String, MaskKey> planned = new TreeMap<>();

  /** The latest plan for which a site may have sent a part, and has lost the rest of its update. */
  private long partlyLostPlan;

  /** Of {@link #planned}; null until it is needed. */
  private Bytes digest;

  MasksBetweenSites(FeatureContext context) {
    this.context = context;
  }

  @Override
  public void connect(FeatureSettings settings) {
    isOn = settings.privacy().protection().masksBetweenSites();
  }

  public boolean isOn() {
    return isOn;
  }

  /** Whether a round may select the client. Java clients and older sites offer no key. */
  public boolean allows(String clientId) {
    return !isOn || offered.containsKey(clientId);
  }

  void take(ClientCheckIn checkIn) {
    MaskKey key = checkIn.maskKey();
    if (!isOn || key == null) {
      offered.remove(checkIn.clientId());
      return;
    }
    // Copies, so that the record does not stay in memory.
    offered.put(
        checkIn.clientId(),
        new MaskKey(
            Bytes.of(key.key().toArray()), Bytes.of(key.signature().toArray()), key.blockedPlan()));
  }

  /** The value of an announcement's {@code maskKeys}. */
  public List<Ticket> announced() {
    if (!isOn) {
      return null;
    }
    RoundView round = context.openRound().get();
    return round == null ? List.of() : tickets();
  }

  private List<Ticket> tickets() {
    return planned.entrySet().stream()
        .map(each -> new Ticket(each.getKey(), each.getValue().key(), each.getValue().signature()))
        .toList();
  }

  /** Whether an update was masked with other keys than the open plan's, so that nothing cancels. */
  public boolean hasOtherKeys(Ticket ticket) {
    if (!isOn || context.openRound().get().plan().evaluates()) {
      return false;
    }
    if (digest == null) {
      digest = Bytes.of(Tickets.digest(tickets()).toBytes());
    }
    return !digest.equals(ticket.maskKey());
  }

  /** Whether a site of the cohort has said that it cannot answer the plan with its key there. */
  public boolean isBlocked(String clientId, RoundView round) {
    return round.cohort().contains(clientId)
        && offered.containsKey(clientId)
        && offered.get(clientId).blockedPlan() == round.plan().planId()
        && !round.completeByClient().containsKey(clientId);
  }

  /** A site may have sent a part for this plan, from an update that it no longer has. */
  public void notePartlyLost(RoundView round) {
    partlyLostPlan = round.plan().planId();
  }

  public boolean isPartlyLost(RoundView round) {
    return partlyLostPlan == round.plan().planId();
  }

  /** Whether the round needs a plan with new keys, and all its sites are there to answer one. */
  public boolean needsNewKeys(RoundView round) {
    return isOn
        && round.cohort().stream().anyMatch(site -> isBlocked(site, round))
        && round.cohort().stream()
            .allMatch(site -> context.registry().get(site) != null && allows(site));
  }

  @Override
  public void onOpen(RoundView round) {
    offered.keySet().removeIf(site -> context.registry().get(site) == null);
    planned.clear();
    renew(round);
  }

  /** The round has a new plan. A site that has left keeps its key, and asks again if it returns. */
  public void renew(RoundView round) {
    round.cohort().stream()
        .filter(offered::containsKey)
        .forEach(site -> planned.put(site, offered.get(site)));
    digest = null;
  }

  @Override
  public Optional<Failure> beforeClose(RoundView round, boolean succeeding) {
    if (isOn && succeeding) {
      round.completeByClient().entrySet().stream()
          .filter(update -> update.getValue().metrics().containsKey(SiteNotice.SHORTENED_METRIC))
          .forEach(update -> context.notices().add(shortened(round, update.getKey())));
    }
    return Optional.empty();
  }

  private static SiteNotice shortened(RoundView round, String site) {
    return new SiteNotice(
        round.plan().round(),
        site,
        SiteNotice.Kind.CLIPPED,
        "update shortened to about half, because masks between sites have had another cohort for this model");
  }

  @Override
  public String name() {
    return "mask-keys";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    for (Map<String, MaskKey> keys : List.of(offered, planned)) {
      out.writeInt(keys.size());
      for (Map.Entry<String, MaskKey> key : keys.entrySet()) {
        out.writeUTF(key.getKey());
        StoredValues.writeNullable(MaskKey.class, key.getValue(), out);
      }
    }
    out.writeLong(partlyLostPlan);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    for (Map<String, MaskKey> keys : List.of(offered, planned)) {
      for (int left = in.readInt(); left > 0; left--) {
        keys.put(in.readUTF(), StoredValues.readNullable(MaskKey.class, in));
      }
    }
    partlyLostPlan = in.readLong();
  }
}
