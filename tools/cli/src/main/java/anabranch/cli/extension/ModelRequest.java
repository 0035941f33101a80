// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.extension;

import java.util.Map;

/**
 * The command-line options that select a built-in model.
 *
 * @param name the value of {@code --model}, or null
 * @param settings the values of {@code --model-setting}
 * @param dataset the value of {@code --dataset}, or null
 */
public record ModelRequest(String name, Map<String, String> settings, String dataset) {}
