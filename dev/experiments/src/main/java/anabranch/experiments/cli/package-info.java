// SPDX-License-Identifier: Apache-2.0

/** The {@code experiment} commands. Internal. */
package anabranch.experiments.cli;
