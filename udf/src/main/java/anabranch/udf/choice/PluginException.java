// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

/** A plug-in cannot be loaded. The message names the jar or class and the remedy. */
public final class PluginException extends IllegalStateException {

  private static final long serialVersionUID = 1L;

  PluginException(String message) {
    super(message);
  }

  PluginException(String message, Throwable cause) {
    super(message, cause);
  }
}
