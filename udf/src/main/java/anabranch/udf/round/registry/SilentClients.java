// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.registry;

import java.util.HashMap;
import java.util.Map;

/**
 * Clients that have let plans pass which had drawn them, and how many in a row. Who answers, or
 * checks in, is none of them.
 *
 * <p>One plan may have been over before the client could answer. From two on nobody relies on it:
 * it is drawn beside as many others as the round wants, and not waited for. From three on it is
 * drawn in one round of 2, 4, 8 and so on up to 64.
 */
public final class SilentClients {

  /** After so many plans in a row, some 450 rounds, a client is forgotten. */
  static final int FORGOTTEN_AFTER = 14;

  private static final int DOUBTED_FROM = 2;
  private static final int MOST_DOUBLINGS = 6;

  /** Beyond them nothing changes, and a byte in the state is enough. */
  private static final int MOST_PLANS = Byte.MAX_VALUE;

  private final Map<String, Integer> plans = new HashMap<>();

  /** Number of clients. */
  public int size() {
    return plans.size();
  }

  /** Plans in a row that the client has let pass. */
  public int plans(String clientId) {
    return plans.getOrDefault(clientId, 0);
  }

  /** Whether no round relies on the client. */
  public boolean isDoubted(String clientId) {
    return plans(clientId) >= DOUBTED_FROM;
  }

  /** Whether a doubted client is left out of a round. */
  public boolean rests(String clientId, long round) {
    int doublings = Math.min(plans(clientId) - DOUBTED_FROM, MOST_DOUBLINGS);
    return (round + clientId.hashCode()) % (1 << doublings) != 0;
  }

  /**
   * Another plan has passed.
   *
   * @param hadTime whether the client had all the time that there is: then no second one is needed
   *     to doubt it
   * @return how many have passed now
   */
  public int letPass(String clientId, boolean hadTime) {
    int passed = Math.max(plans(clientId) + 1, hadTime ? DOUBTED_FROM : 1);
    passed = Math.min(passed, MOST_PLANS);
    plans.put(clientId, passed);
    return passed;
  }

  public void put(String clientId, int passed) {
    if (passed > 0) {
      plans.put(clientId, passed);
    }
  }

  /** Returns whether the client was one of them. */
  public boolean remove(String clientId) {
    return plans.remove(clientId) != null;
  }
}
