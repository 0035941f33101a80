// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import java.io.FilterWriter;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.Writer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The command as the user typed it, such as {@code ./anabranch} or {@code python -m anabranch}. The
 * launchers pass it in a system property.
 *
 * <p>Messages quote a command as {@code 'anabranch topics create'}. Many come from the job or from
 * libraries, which cannot know how this process was started, so the name is replaced on output.
 */
record CommandName(String typed) {

  /** The job, and earlier releases in all messages, write {@code ./anabranch}. */
  private static final Pattern QUOTED = Pattern.compile("(?<=')(\\./)?anabranch(?= )");

  static CommandName ofThisProcess() {
    return new CommandName(System.getProperty("anabranch.command", "anabranch"));
  }

  /** Wraps a writer so that quoted commands begin with this name. */
  PrintWriter substituteIn(Writer target) {
    return replacing(target, QUOTED, Matcher.quoteReplacement(typed));
  }

  /** Wraps a writer so that each text is written with all matches replaced. */
  static PrintWriter replacing(Writer target, Pattern pattern, String replacement) {
    Writer filter =
        new FilterWriter(target) {
          @Override
          public void write(String text, int offset, int length) throws IOException {
            out.write(
                pattern.matcher(text.substring(offset, offset + length)).replaceAll(replacement));
          }
        };
    return new PrintWriter(filter, true);
  }
}
