// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import anabranch.server.flink.FlinkRest;
import java.time.Instant;
import java.util.List;
import java.util.regex.Pattern;

/**
 * What Flink says about a run's job.
 *
 * @param state Flink's name for it, or {@code UNKNOWN} while Flink cannot be asked
 * @param exception the newest one with its stack trace, or null
 * @param trouble why the job makes no progress now, or ""
 */
@Internal
public record FlinkStatus(String state, String exception, String exceptionAt, String trouble) {
  public static final List<String> ENDED = List.of("FINISHED", "FAILED", "CANCELED");
  public static final String UNKNOWN = "UNKNOWN";

  /** An error may quote a Kafka login, and this text goes into the run store. */
  private static final Pattern SECRET =
      Pattern.compile("(?i)((?:password|secret)\\s*=\\s*)(\"(?:[^\"\\\\]|\\\\.)*+\"|[^\\s,;]+)");

  public static FlinkStatus of(String state) {
    return new FlinkStatus(state, null, null, "");
  }

  /**
   * @param checkpointAt when the job last completed a checkpoint, in milliseconds since 1970. A job
   *     that restarts forever is {@code RUNNING} much of the time, but completes none
   */
  public static FlinkStatus of(String state, String trace, long failedAt, long checkpointAt) {
    if (trace.isBlank()) {
      return of(state);
    }
    String exception = withoutSecrets(trace).strip();
    return new FlinkStatus(
        state,
        exception,
        Instant.ofEpochMilli(failedAt).toString(),
        failedAt > checkpointAt
            ? "Flink is restarting the job after " + FlinkRest.rootCause(exception)
            : "");
  }

  public static String withoutSecrets(String text) {
    return SECRET.matcher(text).replaceAll("$1[hidden]");
  }

  /** Keeps the exception of an earlier job until there is a newer one. */
  public FlinkStatus after(FlinkStatus earlier) {
    return exception != null || earlier == null
        ? this
        : new FlinkStatus(state, earlier.exception, earlier.exceptionAt, trouble);
  }

  /** Once nothing watches the job. A job that has ended by itself keeps its state. */
  public FlinkStatus leftAs(String last) {
    return new FlinkStatus(ENDED.contains(state) ? state : last, exception, exceptionAt, "");
  }
}
