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
 * A protocol addition that a client can declare in its check-in.
 *
 * <p>The list is appended to {@link ClientCheckIn#agent}, as in {@code anabranch
 * features=skip-reports,rollback}, because a new field would change the schema's fingerprint and an
 * older job would reject the check-in. Unknown names are ignored.
 */
public enum ClientFeature {
  /** Reports a skipped round to the job and reads the job's notices. */
  SKIP_REPORTS,
  /** Discards residuals and method state when the plan's rollback count changes. */
  ROLLBACK,
  /** Encodes buffers in their own range in masked and encrypted rounds. */
  BUFFER_RANGE,
  /** Reads records that carry their writer's schema. */
  SCHEMAS,

  /** Names the tensors that it trained, and sends only the segments that a plan needs. */
  TENSOR_LISTS,
  /** Trains from the published weights plus most of its residual when a plan asks for that. */
  LOOKAHEAD,
  /** With noise, its data decides neither its tensors, its sample count nor whether it answers. */
  FIXED_UPLOADS,
  /** Has not counted its samples yet: the check-in says 1, and its next update has the count. */
  PROVISIONAL_COUNT,
  /** Reads and writes packed float32 values. */
  PACKED,
  /** Reports a slow network link in its updates, if the plan says that the job understands that. */
  LINK_RATES,
  /** Only evaluates: it is never selected for training, and counts in no training quorum. */
  EVALUATOR,
  /**
   * Follows or refuses a plan with layout 2 of {@code shared-low-rank}. Agents have little room.
   */
  LR2;

  private static final String MARKER = " features=";
  private static final int MAX_AGENT_LENGTH = 256;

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

  /**
   * Returns the agent string with the Java client's features declared; a long name is shortened to
   * fit. That client trains whole blocks and knows its samples, so it has no use for {@link
   * #TENSOR_LISTS} and {@link #PROVISIONAL_COUNT}. It does not report {@link #LINK_RATES}.
   */
  public static String declareAll(String agent) {
    String list =
        agentOf(
            ~(1 << TENSOR_LISTS.ordinal()
                | 1 << PROVISIONAL_COUNT.ordinal()
                | 1 << LINK_RATES.ordinal()));
    return agent.substring(0, Math.min(agent.length(), MAX_AGENT_LENGTH - list.length())) + list;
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
    // A negative mask means "all features except", which must not turn a client into an evaluator.
    int features = mask < 0 ? mask & ~(1 << EVALUATOR.ordinal()) : mask;
    return AGENTS.get(features & AGENTS.size() - 1);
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
        checkIn.maskKey());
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
