// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.round;

import java.time.Duration;
import java.util.List;

/**
 * How rounds are timed.
 *
 * @param warmUp time for rounds that are not timed, while the JVMs compile; there is at least one
 * @param rounds that are timed
 * @param parallelism of the job
 * @param stateBackend {@code hashmap} or {@code rocksdb}
 * @param configuration of the federation beside the defaults, each of the form {@code key=value}
 */
public record RoundSettings(
    Duration warmUp, int rounds, int parallelism, String stateBackend, List<String> configuration) {

  public RoundSettings {
    configuration = List.copyOf(configuration);
  }
}
