// SPDX-License-Identifier: Apache-2.0

/**
 * Services through which other modules add commands and built-in models to {@code ./anabranch}.
 * They are found by {@link java.util.ServiceLoader}, so the operator commands depend on none of
 * those modules. This package is internal to the project and may change in any release.
 */
package anabranch.cli.extension;
