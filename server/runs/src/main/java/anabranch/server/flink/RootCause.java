// SPDX-License-Identifier: Apache-2.0
package anabranch.server.flink;

import anabranch.job.SubmissionException;
import anabranch.job.config.ConfigException;
import anabranch.job.config.Secrets;
import anabranch.protocol.Internal;
import anabranch.udf.operator.UnreadableStateException;
import com.fasterxml.jackson.core.JacksonException;
import java.net.BindException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Finds what has gone wrong below the wrappers of Flink and Kafka. Every text that it returns is
 * one line of bounded length without secrets.
 */
@Internal
public final class RootCause {
  /** In characters, for each message that is quoted. */
  private static final int LONGEST = 800;

  private static final String CAUSED_BY = "Caused by: ";
  private static final Pattern FRAME = Pattern.compile("\\t+(at |\\.\\.\\. \\d+ |Suppressed: ).*");
  private static final Pattern LIBRARY =
      Pattern.compile("(org\\.apache\\.(flink|kafka)|kafka|java\\.util\\.concurrent)\\..*");
  private static final Pattern LOGIN =
      Pattern.compile(
          "(?i)((?<=https?://)|(?<=://)[^/\\s:]*:)[^/\\s]+(?=@)|(?<=authorization[:=] ?(bearer|basic) )\\S+");

  private RootCause() {}

  /** The failure's message, followed by its root cause unless it names that already. */
  public static String describe(Throwable failure) {
    List<Throwable> chain = chain(failure);
    Throwable root = chain.get(chain.size() - 1);
    Throwable first = chain.stream().filter(each -> !onlyWraps(each)).findFirst().orElse(root);
    String outer = words(first);
    String inner = words(root);
    if (first == root || !inner.isEmpty() && outer.contains(inner)) {
      return outer.isEmpty() ? root.getClass().getName() : abbreviate(outer, LONGEST);
    }
    return "%s (%s%s)"
        .formatted(
            abbreviate(outer.replaceFirst("\\.$", ""), LONGEST / 2),
            root.getClass().getSimpleName(),
            inner.isEmpty() ? "" : ": " + abbreviate(inner, LONGEST / 2));
  }

  /** Whether the message is, or quotes, that of a library's exception with a further cause. */
  public static boolean isHiddenBy(Throwable failure) {
    List<Throwable> chain = chain(failure);
    String message = Objects.toString(failure.getMessage(), "");
    return chain.subList(0, chain.size() - 1).stream()
        .filter(RootCause::isOfLibrary)
        .anyMatch(each -> each == failure || message.contains(String.valueOf(each.getMessage())));
  }

  private static boolean isOfLibrary(Throwable failure) {
    Stream<String> thrower =
        Stream.of(failure.getStackTrace()).limit(1).map(StackTraceElement::getClassName);
    return Stream.concat(Stream.of(failure.getClass().getName()), thrower)
        .anyMatch(LIBRARY.asMatchPredicate());
  }

  /** Ends with the first explanation, and before a parser's error, which may quote a file. */
  private static List<Throwable> chain(Throwable failure) {
    List<Throwable> chain = new ArrayList<>();
    Throwable next = failure;
    do {
      chain.add(next);
      next = explainsItself(next) ? null : next.getCause();
    } while (next != null && !chain.contains(next) && !(next instanceof JacksonException));
    return chain;
  }

  private static boolean explainsItself(Throwable failure) {
    return failure instanceof ConfigException
        || failure instanceof UnreadableStateException
        || failure instanceof BindException
        || failure instanceof UnavailableException;
  }

  private static boolean onlyWraps(Throwable failure) {
    return failure.getMessage() == null
        || failure.getCause() != null && failure.getMessage().equals(failure.getCause().toString());
  }

  private static String words(Throwable failure) {
    String message = Objects.toString(failure.getMessage(), "");
    return message.isBlank() ? "" : lastCause(message);
  }

  /**
   * The message of the last cause in a stack trace. The job's own explanation precedes it, if there
   * is one.
   */
  static String inTrace(String trace) {
    return abbreviate(lastCause(trace), LONGEST);
  }

  private static String lastCause(String trace) {
    List<String> lines = withoutSecrets(trace).lines().filter(line -> !line.isBlank()).toList();
    int last = 0;
    int own = -1;
    for (int i = 0; i < lines.size(); i++) {
      if (lines.get(i).startsWith(CAUSED_BY)) {
        last = i;
        own = lines.get(i).contains(SubmissionException.class.getName() + ": ") ? i : own;
      }
    }
    String root = message(lines, last);
    if (own < 0) {
      return root;
    }
    String explanation = message(lines, own).split("SubmissionException: ?", 2)[1];
    return explanation.contains(root.replaceFirst("^([\\w.$]+Exception: )+", ""))
        ? explanation
        : "%s (%s)".formatted(explanation, root);
  }

  private static String message(List<String> lines, int start) {
    List<String> own =
        lines.stream()
            .skip(start)
            .takeWhile(line -> !FRAME.matcher(line).matches())
            .map(String::strip)
            .toList();
    return own.isEmpty() ? "no reason" : String.join(" ", own).replaceFirst("^" + CAUSED_BY, "");
  }

  private static String withoutSecrets(String text) {
    return LOGIN.matcher(new Secrets(Map.of()).hideIn(text)).replaceAll("[hidden]");
  }

  /** Leaves out the middle, because a remedy or a cause tends to come last. */
  private static String abbreviate(String text, int longest) {
    if (text.codePointCount(0, text.length()) <= longest) {
      return text;
    }
    return text.substring(0, text.offsetByCodePoints(0, longest / 2))
        + " ... "
        + text.substring(text.offsetByCodePoints(text.length(), -longest / 2));
  }
}
