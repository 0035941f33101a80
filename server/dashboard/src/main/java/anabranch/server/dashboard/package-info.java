// SPDX-License-Identifier: Apache-2.0
/**
 * The page of a federation, alive or frozen. Start with {@link
 * anabranch.server.dashboard.Dashboard}.
 */
package anabranch.server.dashboard;
