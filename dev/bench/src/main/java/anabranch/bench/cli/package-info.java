// SPDX-License-Identifier: Apache-2.0

/** The {@code bench} commands. Internal. */
package anabranch.bench.cli;
