// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

/** A plug-in cannot be loaded or has failed. The message names the jar or class and the remedy. */
public final class PluginException extends IllegalStateException {

  private static final long serialVersionUID = 1L;

  PluginException(String message) {
    super(message);
  }

  PluginException(String message, Throwable cause) {
    super(message, cause);
  }

  /**
   * Throws an exception that names the plug-in if a failure came from one, and returns otherwise.
   */
  public static void throwIfCausedByPlugin(Throwable failure) {
    for (StackTraceElement frame : failure.getStackTrace()) {
      String className = frame.getClassName();
      Class<?> type =
          className.startsWith("anabranch.udf.")
              ? null
              : ChoiceSearch.load(className, Catalog.contextLoader()).orElse(null);
      if (type != null && type.isAnnotationPresent(Choice.class)) {
        throw new PluginException(
            "the plug-in '%s', %s, failed in %s: %s. Fix the plug-in or choose another method"
                .formatted(
                    ChoiceRecords.name(type),
                    ChoiceRecords.describe(type),
                    frame.getMethodName(),
                    failure),
            failure);
      }
    }
  }
}
