// SPDX-License-Identifier: Apache-2.0

/**
 * A federation in one JVM, for the quickstart, for experiments and for tests. Start with {@link
 * anabranch.local.LocalFederation}.
 */
package anabranch.local;
