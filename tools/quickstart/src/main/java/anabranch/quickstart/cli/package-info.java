// SPDX-License-Identifier: Apache-2.0

/** The commands {@code quickstart}, {@code model profile} and {@code model plan}. Internal. */
package anabranch.quickstart.cli;
