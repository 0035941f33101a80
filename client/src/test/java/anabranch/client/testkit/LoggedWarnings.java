// SPDX-License-Identifier: Apache-2.0
package anabranch.client.testkit;

import java.io.StringWriter;
import java.util.List;
import org.apache.logging.log4j.LogManager;
import org.apache.logging.log4j.core.Logger;
import org.apache.logging.log4j.core.appender.WriterAppender;

/** Collects what a class logs until it is closed. */
public final class LoggedWarnings implements AutoCloseable {

  private final StringWriter text = new StringWriter();
  private final WriterAppender appender =
      WriterAppender.createAppender(null, null, text, "collected", false, false);
  private final Logger logger;

  public LoggedWarnings(Class<?> source) {
    logger = (Logger) LogManager.getLogger(source);
    appender.start();
    logger.addAppender(appender);
  }

  public List<String> lines() {
    return text.toString().lines().toList();
  }

  @Override
  public void close() {
    logger.removeAppender(appender);
    appender.stop();
  }
}
