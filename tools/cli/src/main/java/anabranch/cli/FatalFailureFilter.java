// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import org.apache.flink.runtime.execution.SuppressRestartsException;
import org.apache.flink.util.ExceptionUtils;
import org.apache.logging.log4j.core.LogEvent;
import org.apache.logging.log4j.core.LoggerContext;
import org.apache.logging.log4j.core.filter.AbstractFilter;

/** Drops Flink's stack trace of a failure that ends the job, because the command reports it. */
final class FatalFailureFilter extends AbstractFilter {

  private FatalFailureFilter() {}

  static void install() {
    LoggerContext.getContext(false)
        .getConfiguration()
        .getRootLogger()
        .addFilter(new FatalFailureFilter());
  }

  @Override
  public Result filter(LogEvent event) {
    return event.getLoggerName().startsWith("org.apache.flink.")
            && ExceptionUtils.findThrowable(event.getThrown(), SuppressRestartsException.class)
                .isPresent()
        ? Result.DENY
        : Result.NEUTRAL;
  }
}
