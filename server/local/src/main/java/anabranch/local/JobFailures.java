// SPDX-License-Identifier: Apache-2.0
package anabranch.local;

import anabranch.udf.operator.UnreadableStateException;
import java.net.BindException;
import org.apache.flink.runtime.execution.SuppressRestartsException;
import org.apache.flink.util.ExceptionUtils;

/** Finds the message that explains a job's failure among Flink's wrappers. */
public final class JobFailures {

  private JobFailures() {}

  /** The reason that the job gave for ending, or else the innermost cause. */
  public static String reason(Throwable failure) {
    Throwable reason = failure;
    while (reason.getCause() != null && !(reason instanceof BindException)) {
      boolean explained = reason instanceof SuppressRestartsException;
      reason = reason.getCause();
      if (explained) {
        break;
      }
    }
    return reason.getMessage() == null ? reason.toString() : reason.getMessage();
  }

  /** Flink's own advice for this case is an option that drops the state. */
  static void refuseIfUnknownOperator(Exception failure) {
    if (ExceptionUtils.findThrowableWithMessage(failure, "Cannot map checkpoint/savepoint state")
        .isPresent()) {
      throw UnreadableStateException.newer("it has the state of an unknown operator", failure);
    }
  }
}
