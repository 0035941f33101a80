// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import anabranch.protocol.message.ClientCheckIn;
import anabranch.protocol.message.Noise;
import anabranch.protocol.message.Plan;
import anabranch.protocol.message.TrainingSettings;
import anabranch.protocol.privacy.PrivacyLoss;
import anabranch.udf.message.Layout;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * The ledger of releases: what each client has spent of its privacy. Who leaves and comes back has
 * spent as much.
 */
final class Releases {

  private static final int REMEMBERED = 4096;

  /** What a round costs a client of so many samples; computing it takes milliseconds. */
  private final Map<Map.Entry<TrainingSettings, Long>, PrivacyLoss> ofRound = new HashMap<>();

  private final TreeMap<String, PrivacyLoss> spent = new TreeMap<>();

  /** The round up to which it is kept. */
  private long round;

  /** Rounds of earlier jobs of which nothing is known: everybody may have been in all of them. */
  private long unknown;

  /** How many of these are in what a client has spent. */
  private final Map<String, Long> charged = new HashMap<>();

  /** A job goes on behind this round, from an older state or from none. */
  void inherit(long newestRound) {
    unknown += newestRound - round;
    round = newestRound;
  }

  /** Whether a client's budget has room for another round. */
  boolean allows(ClientCheckIn client, TrainingSettings training) {
    Noise noise = training.noise();
    return noise == null
        || noise.epsilon() == 0
        || after(client.clientId(), client.samples(), training)
            .isWithin(noise.epsilon(), noise.delta());
  }

  /** Whether a client has spent anything, or may have. */
  boolean hasSpent(ClientCheckIn client) {
    return unknown > 0 || spent.containsKey(client.clientId());
  }

  private PrivacyLoss after(String clientId, long samples, TrainingSettings training) {
    if (ofRound.size() > REMEMBERED) {
      ofRound.clear();
    }
    PrivacyLoss one =
        ofRound.computeIfAbsent(
            Map.entry(training, samples), key -> PrivacyLoss.ofRound(training, samples));
    return spent
        .getOrDefault(clientId, PrivacyLoss.NONE)
        .plus(one.times(1 + unknown - charged.getOrDefault(clientId, 0L)));
  }

  /** Clients that add noise themselves release what they send, whether it is folded or not. */
  void drawn(Plan plan, Stream<ClientCheckIn> cohort) {
    Noise noise = plan.training().noise();
    // The job's noise is charged when its round closes.
    round = JobNoise.isAskedForBy(plan) ? plan.round() - 1 : plan.round();
    if (noise != null && noise.by() != Noise.By.JOB) {
      cohort.forEach(client -> charge(client.clientId(), client.samples(), plan.training()));
    }
  }

  /** The job releases the sum of these clients. */
  void folded(Plan plan, Collection<String> clients) {
    if (JobNoise.isAskedForBy(plan)) {
      round = plan.round();
      clients.forEach(client -> charge(client, 1, plan.training()));
    }
  }

  private void charge(String clientId, long samples, TrainingSettings training) {
    spent.put(clientId, after(clientId, samples, training));
    charged.put(clientId, unknown);
  }

  /**
   * Of the most used client; null without noise, or while the rounds of an earlier job are all
   * there is.
   */
  Double epsilon(TrainingSettings training) {
    if (training.noise() == null || spent.isEmpty() && unknown > 0) {
      return null;
    }
    return spent.values().stream()
        .distinct()
        .mapToDouble(loss -> Math.min(Double.MAX_VALUE, loss.epsilon(training.noise().delta())))
        .max()
        .orElse(0);
  }

  void write(DataOutput out) throws IOException {
    out.writeLong(round);
    out.writeLong(unknown);
    out.writeInt(spent.size());
    for (Map.Entry<String, PrivacyLoss> entry : spent.entrySet()) {
      out.writeUTF(entry.getKey());
      out.writeLong(charged.get(entry.getKey()));
      Layout.of(PrivacyLoss.class).write(entry.getValue(), out);
    }
  }

  static Releases read(DataInput in) throws IOException {
    Releases read = new Releases();
    read.round = in.readLong();
    read.unknown = in.readLong();
    for (int left = in.readInt(); left > 0; left--) {
      String client = in.readUTF();
      read.charged.put(client, in.readLong());
      read.spent.put(client, Layout.of(PrivacyLoss.class).read(in));
    }
    return read;
  }
}
