// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.lifecycle;

import anabranch.protocol.message.Plan;
import anabranch.protocol.model.ModelManifest;
import anabranch.udf.message.Layout;
import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;

/** Closed rounds whose plans some clients may still answer, oldest first. */
public final class EarlierRounds implements StateSection {

  private final List<OpenRound> rounds = new ArrayList<>();
  private final ModelManifest manifest;

  public EarlierRounds(ModelManifest manifest) {
    this.manifest = manifest;
  }

  public void add(OpenRound round) {
    rounds.add(round);
  }

  /** Those that are still waited for; a copy, so that answers may end them meanwhile. */
  public List<OpenRound> all() {
    return List.copyOf(rounds);
  }

  /** The round of a plan, if it still waits for this client's answer; else null. */
  public OpenRound awaiting(String clientId, long planId) {
    OpenRound round = awaiting(clientId);
    return round == null || round.plan().planId() != planId ? null : round;
  }

  /** The round that waits for a client's answer, or null: it is one at most. */
  public OpenRound awaiting(String clientId) {
    for (OpenRound round : rounds) {
      if (round.awaited().contains(clientId)) {
        return round;
      }
    }
    return null;
  }

  /** The clients that may still answer. */
  public List<String> awaited() {
    return rounds.stream().flatMap(round -> round.awaited().stream()).toList();
  }

  /** Number of clients that are waited for. */
  public int clients() {
    return rounds.stream().mapToInt(round -> round.awaited().size()).sum();
  }

  /**
   * The same of those whose plans became visible at some time or later.
   *
   * @param since in milliseconds since 1970
   */
  public int clients(long since) {
    return rounds.stream()
        .filter(round -> round.visibleAt() == 0 || round.visibleAt() >= since)
        .mapToInt(round -> round.awaited().size())
        .sum();
  }

  /** Nothing more is expected of a client. */
  public void forget(String clientId) {
    for (Iterator<OpenRound> each = rounds.iterator(); each.hasNext(); ) {
      OpenRound round = each.next();
      if (round.awaited().remove(clientId) && round.awaited().isEmpty()) {
        each.remove();
      }
    }
  }

  @Override
  public String name() {
    return "earlier-rounds";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    out.writeInt(rounds.size());
    for (OpenRound round : rounds) {
      Layout.of(Plan.class).write(round.plan(), out);
      round.write(out);
    }
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    int size = in.readInt();
    for (int i = 0; i < size; i++) {
      rounds.add(OpenRound.read(Layout.of(Plan.class).read(in), manifest, in));
    }
  }
}
