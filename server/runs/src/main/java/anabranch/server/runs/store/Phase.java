// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import com.fasterxml.jackson.annotation.JsonValue;
import java.util.Locale;

/**
 * What users are told of a run's state. It adds three distinctions that {@link RunStatus.State}
 * cannot get, because programs know its values.
 */
@Internal
public enum Phase {
  SUBMITTING,
  QUEUED,
  RUNNING,
  PAUSED,
  ENDING,
  FINISHED,
  STOPPED,
  FAILED,
  /** It has failed, but keeps its checkpoint until somebody resumes it. */
  SUSPENDED,
  /** The rules of too many sites do not permit it. */
  REFUSED;

  @JsonValue
  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
