// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.udf.message.PluginOrigin;
import java.util.List;
import java.util.NoSuchElementException;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.flink.runtime.execution.SuppressRestartsException;
import org.apache.flink.util.SerializedThrowable;

/**
 * Ends the job when a plug-in fails. A restart would replay the same records into the same code, so
 * it would never end.
 */
final class PluginFailures {

  /** What a null, an array of the wrong size or a NaN from a plug-in causes in its caller. */
  private static final List<Class<? extends Throwable>> INVALID_RESULT =
      List.of(
          NullPointerException.class,
          IndexOutOfBoundsException.class,
          NegativeArraySizeException.class,
          IllegalArgumentException.class,
          ClassCastException.class,
          ArithmeticException.class,
          NoSuchElementException.class,
          UnsupportedOperationException.class,
          LinkageError.class);

  private static final String REMEDY =
      " No version was published from the failed step, and the last checkpoint is kept. Fix the"
          + " plug-in and start from that checkpoint with --plugin and the new jar";

  private PluginFailures() {}

  /**
   * Fails the job for good if a plug-in caused {@code failure}, and returns otherwise.
   *
   * @param when such as "in round 3"
   * @param settings a record with the methods that the failed step may have called, or null
   */
  static void failIfPlugin(Throwable failure, String when, Object settings) {
    if (failure instanceof OutOfMemoryError) {
      return;
    }
    List<Throwable> chain = StateFailures.chain(failure);
    for (Throwable link : chain) {
      if (link instanceof PluginFailedException) {
        return;
      }
      for (StackTraceElement frame : link.getStackTrace()) {
        Optional<PluginOrigin> plugin = pluginOf(frame.getClassName());
        if (plugin.isPresent()) {
          throw fatal(
              "the plug-in %s failed %s: %s, at %s.".formatted(plugin.get(), when, link, frame),
              link);
        }
      }
    }
    boolean unexplained =
        failure.getStackTrace().length == 0
            || INVALID_RESULT.stream().anyMatch(type -> type.isInstance(failure));
    List<PluginOrigin> used = unexplained ? PluginOrigin.usedIn(settings) : List.of();
    if (!used.isEmpty()) {
      throw fatal(
          "the plug-in %s has probably returned an invalid result %s: %s."
              .formatted(
                  used.stream().map(PluginOrigin::toString).collect(Collectors.joining(" or ")),
                  when,
                  failure),
          failure);
    }
  }

  /** The plug-in that a class is, or is nested in. */
  private static Optional<PluginOrigin> pluginOf(String className) {
    try {
      Class<?> type =
          Class.forName(className, false, Thread.currentThread().getContextClassLoader());
      return Stream.<Class<?>>iterate(type, Objects::nonNull, Class::getEnclosingClass)
          .flatMap(each -> PluginOrigin.of(each).stream())
          .findFirst();
    } catch (ClassNotFoundException | LinkageError e) {
      return Optional.empty();
    }
  }

  private static SuppressRestartsException fatal(String message, Throwable cause) {
    // Flink would restart the job if it could not serialize the plug-in's exception.
    return new SuppressRestartsException(
        new PluginFailedException(message + REMEDY, new SerializedThrowable(cause)));
  }
}
