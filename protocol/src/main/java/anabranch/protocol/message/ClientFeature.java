// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.message;

import anabranch.protocol.Internal;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * A role or an optional ability of a client, which does not follow from its {@link
 * ProtocolVersion}.
 *
 * <p>The list is appended to {@link ClientCheckIn#agent}, as in {@code anabranch
 * features=tensor-lists,link-rates}. Unknown names are ignored.
 */
public enum ClientFeature {
  /** Names the tensors that it trained, and sends only the segments that a plan needs. */
  TENSOR_LISTS,
  /** Has not counted its samples yet: the check-in says 1, and its next update has the count. */
  PROVISIONAL_COUNT,
  /** Reports a slow network link in its updates, if the plan says that the job understands that. */
  LINK_RATES,
  /** Only evaluates: it is never selected for training, and counts in no training quorum. */
  EVALUATOR,

  /** Hides its samples in masked rounds: its records say 1, and its weight is under the masks. */
  HIDDEN_COUNT;

  private static final String MARKER = " features=";

  /** One shared agent string for each set of features, by bit mask. */
  private static final List<String> AGENTS =
      IntStream.range(0, 1 << values().length).mapToObj(ClientFeature::list).toList();

  private static final Map<String, Integer> MASKS =
      IntStream.range(0, AGENTS.size())
          .boxed()
          .collect(Collectors.toMap(AGENTS::get, mask -> mask));

  /** The name used in check-ins. */
  public String keyword() {
    return name().toLowerCase(Locale.ROOT).replace('_', '-');
  }

  /** The features of a check-in as bits by ordinal. Masks are stored, so only append constants. */
  public static int maskOf(ClientCheckIn checkIn) {
    int known = MASKS.getOrDefault(checkIn.agent(), -1);
    return known >= 0
        ? known
        : Stream.of(values())
            .filter(feature -> feature.isDeclaredBy(checkIn))
            .mapToInt(feature -> 1 << feature.ordinal())
            .sum();
  }

  /** An agent string that declares the features of a mask and nothing else. */
  public static String agentOf(int mask) {
    return AGENTS.get(mask & AGENTS.size() - 1);
  }

  private static String list(int mask) {
    return mask == 0
        ? ""
        : Stream.of(values())
            .filter(feature -> (mask >> feature.ordinal() & 1) == 1)
            .map(ClientFeature::keyword)
            .collect(Collectors.joining(",", MARKER, ""));
  }

  /** Returns the check-in with this feature too. */
  @Internal
  public ClientCheckIn addedTo(ClientCheckIn checkIn) {
    String agent = checkIn.agent() + (checkIn.agent().contains(MARKER) ? "," : MARKER) + keyword();
    return new ClientCheckIn(
        checkIn.clientId(),
        checkIn.session(),
        checkIn.status(),
        checkIn.samples(),
        checkIn.memoryBytes(),
        agent,
        checkIn.maskKey(),
        checkIn.protocol());
  }

  /** Whether the client that sent this check-in supports the feature. */
  public boolean isDeclaredBy(ClientCheckIn checkIn) {
    Integer mask = MASKS.get(checkIn.agent());
    if (mask != null) {
      return (mask >> ordinal() & 1) == 1;
    }
    int marker = checkIn.agent().lastIndexOf(MARKER);
    return marker >= 0
        && List.of(checkIn.agent().substring(marker + MARKER.length()).split(","))
            .contains(keyword());
  }
}
