// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.lifecycle;

import anabranch.udf.round.section.StateSection;
import java.io.DataInputStream;
import java.io.DataOutput;
import java.io.IOException;
import java.util.Set;
import java.util.function.Supplier;

/**
 * Limits how long the open round waits for a client after rejecting one of its records. A valid
 * copy may follow a damaged one, but only soon: clients do not train a plan twice.
 */
public final class RetryWindow implements StateSection {
  private static final long MILLIS = 2_000;

  private final Supplier<OpenRound> open;
  private long lastHeardAt;

  /**
   * @param open gives the open round, or null
   */
  public RetryWindow(Supplier<OpenRound> open) {
    this.open = open;
  }

  /** A record of a client has arrived in the open round. */
  public void heardOf(String clientId, long now) {
    if (open.get().retrying().contains(clientId)) {
      lastHeardAt = now;
    }
  }

  /** When the open round stops waiting, or {@link Long#MAX_VALUE}. */
  public long endsAt() {
    return open.get() == null || open.get().retrying().isEmpty()
        ? Long.MAX_VALUE
        : lastHeardAt + MILLIS;
  }

  @Override
  public String name() {
    return "refusals";
  }

  @Override
  public void write(DataOutput out) throws IOException {
    OpenRound round = open.get();
    out.writeLong(lastHeardAt);
    OpenRound.writeIds(round == null ? Set.of() : round.retrying(), out);
    OpenRound.writeIds(round == null ? Set.of() : round.declined(), out);
  }

  @Override
  public void read(DataInputStream in) throws IOException {
    lastHeardAt = in.readLong();
    if (open.get() != null) {
      open.get().retrying().addAll(OpenRound.readIds(in));
      open.get().declined().addAll(OpenRound.readIds(in));
    }
  }
}
