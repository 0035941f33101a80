// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonInclude;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * A member's state in one run. A site reports most of it, so its content is untrusted.
 *
 * @param state the word of a {@link Kind}, or one that a later release has added
 * @param detail for people. It ends with the remedy, because older servers show only this
 * @param remedy for a refusal, or null
 * @param code tells programs what the detail means. Releases 0.3 and 0.4 report none
 * @param exposes the run's sites whose totals would follow from it and an earlier run of this site
 */
@Internal
public record SiteState(
    String state,
    String detail,
    @JsonInclude(JsonInclude.Include.NON_NULL) String remedy,
    @JsonInclude(JsonInclude.Include.NON_NULL) String code,
    @JsonInclude(JsonInclude.Include.NON_EMPTY) List<String> exposes) {

  /** The states that this release knows. */
  public enum Kind {
    UNANSWERED("no answer yet"),
    WAITING("waiting"),
    READY("ready"),
    NO_SLOT("no free slot yet"),
    LOADING("loading"),
    RUNNING("running"),
    FINISHED("finished"),
    STOPPED("stopped"),
    FAILED("failed"),
    REFUSED("refused"),
    OFFLINE("offline"),
    REVOKED("revoked"),
    LEFT_OUT("left out");

    private final String word;

    Kind(String word) {
      this.word = word;
    }
  }

  private static final int MAX_LENGTH = 500;
  private static final int MAX_EXPOSED = 500;
  private static final Pattern SETBACK = Pattern.compile("^(retrying|restarting) after: ");

  public static final SiteState RUNS_TWICE =
      new SiteState(Kind.WAITING.word, "it runs twice", null, "runs-twice");

  private static final String ABSENT = "absent";

  public SiteState {
    state = printable(state);
    detail = printable(detail);
    remedy = remedy == null || remedy.isBlank() ? null : printable(remedy);
    code = code == null || code.isBlank() ? null : printable(code);
    exposes =
        exposes == null
            ? List.of()
            : exposes.stream().limit(MAX_EXPOSED).map(SiteState::printable).toList();
  }

  public SiteState(String state, String detail, String remedy, String code) {
    this(state, detail, remedy, code, List.of());
  }

  public static SiteState of(Kind kind) {
    return of(kind, "");
  }

  public static SiteState of(Kind kind, String detail) {
    return new SiteState(kind.word, detail, null, null);
  }

  /** A member that cannot have seen the run. */
  public static SiteState absent(boolean hasConnected) {
    String why = hasConnected ? "it is offline" : "it has not connected";
    return new SiteState(Kind.UNANSWERED.word, why, null, ABSENT);
  }

  /** Shortens a member's text, and replaces its control characters. */
  public static String printable(String text) {
    if (text == null) {
      return "";
    }
    String head = text.substring(0, Math.min(text.length(), MAX_LENGTH));
    return head.chars().allMatch(c -> c >= ' ' && c <= '~') ? head : head.replaceAll("\\p{C}", " ");
  }

  public boolean is(Kind... kinds) {
    for (Kind kind : kinds) {
      if (kind.word.equals(state)) {
        return true;
      }
    }
    return false;
  }

  /** Whether it is offline, or has not connected. */
  @JsonIgnore
  public boolean isAbsent() {
    return is(Kind.OFFLINE) || ABSENT.equals(code);
  }

  /** Whether the site's administrator has yet to approve the run's code or its question. */
  public boolean awaitsApproval() {
    return code == null
        ? is(Kind.WAITING) && detail.equals("the code awaits approval")
        : code.equals("code-approval") || code.equals("analysis-approval") || awaitsConsent();
  }

  /** Whether the run would show a site's own sums, to which this site has yet to consent. */
  public boolean awaitsConsent() {
    return "consent".equals(code);
  }

  /** Whether the site may not have the run's input. */
  public boolean mayLackInput() {
    return is(Kind.UNANSWERED) || "input".equals(code);
  }

  /** A failure, or an error after which the site tries again. */
  public Optional<String> error() {
    boolean isSetback = code == null ? SETBACK.matcher(detail).find() : code.equals("setback");
    return isSetback || is(Kind.FAILED)
        ? Optional.of(SETBACK.matcher(detail).replaceFirst(""))
        : Optional.empty();
  }

  /** The detail without the remedy. */
  public String cause() {
    return remedy != null && detail.endsWith(": " + remedy)
        ? detail.substring(0, detail.length() - remedy.length() - ": ".length())
        : detail;
  }

  @Override
  public String toString() {
    return detail.isEmpty() ? state : state + ", " + detail;
  }
}
