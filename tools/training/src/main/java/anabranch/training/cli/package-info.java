// SPDX-License-Identifier: Apache-2.0

/** The {@code client} command and the built-in models of {@code ./anabranch}. Internal. */
package anabranch.training.cli;
