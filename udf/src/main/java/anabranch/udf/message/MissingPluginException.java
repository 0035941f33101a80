// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import java.io.IOException;

/** Stored state names a plug-in that cannot be loaded. The message has the remedy. */
public final class MissingPluginException extends IOException {

  private static final long serialVersionUID = 1L;

  MissingPluginException(PluginOrigin plugin, String reason) {
    super(
        ("the checkpoint or savepoint needs the plug-in %s, which cannot be loaded: %s. The state"
                + " has not been changed. Pass the jar with --plugin. If the configuration no longer"
                + " uses the plug-in, its jar is needed until each block has been trained without it")
            .formatted(plugin, reason));
  }
}
