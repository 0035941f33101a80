// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

/** A plug-in threw or returned an invalid result. The message names it and has the remedy. */
public final class PluginFailedException extends IllegalStateException {

  private static final long serialVersionUID = 1L;

  PluginFailedException(String message, Throwable cause) {
    super(message, cause);
  }
}
