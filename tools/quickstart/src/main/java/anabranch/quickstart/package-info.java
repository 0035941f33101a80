// SPDX-License-Identifier: Apache-2.0

/**
 * A whole federation in one JVM. Start with {@link anabranch.quickstart.Quickstart}; the command
 * line is in {@link anabranch.quickstart.cli}.
 */
package anabranch.quickstart;
