// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.update;

import anabranch.protocol.Internal;
import anabranch.protocol.message.Contribution;
import java.util.List;
import java.util.function.ToLongFunction;
import java.util.regex.Pattern;

/**
 * Weighs held-out scores by the rows that they were measured on, with the caps of an evaluation
 * round.
 *
 * @param limit the most rows that count for a client, by its id
 * @param maxRatio to the upper quartile of the clients
 */
@Internal
public record HeldOutRows(ToLongFunction<String> limit, double maxRatio) {
  /** Local-only baselines and personal models are scored on the same rows. */
  private static final Pattern SCORE = Pattern.compile("(heldOut|alone|personal)[A-Z].*");

  static boolean weigh(String metric) {
    return SCORE.matcher(metric).matches();
  }

  /** The update's weight if the client does not state its held-out rows. */
  static long of(Contribution client) {
    Double rows = client.metrics().get("heldOutSamples");
    return rows == null ? client.weight() : Math.max(1, rows.longValue());
  }

  ToLongFunction<Contribution> weights(List<Contribution> all) {
    ToLongFunction<Contribution> rows =
        client -> Math.min(of(client), limit.applyAsLong(client.clientId()));
    double[] sorted =
        all.stream()
            .filter(client -> client.metrics().keySet().stream().anyMatch(HeldOutRows::weigh))
            .mapToLong(rows)
            .asDoubleStream()
            .sorted()
            .toArray();
    long most = sorted.length == 0 ? 1 : (long) (maxRatio * Quartile.upper(sorted));
    return client -> Math.min(rows.applyAsLong(client), most);
  }
}
