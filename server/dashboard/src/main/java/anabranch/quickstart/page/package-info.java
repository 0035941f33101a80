// SPDX-License-Identifier: Apache-2.0
/**
 * The page of a federation, alive or frozen. Start with {@link
 * anabranch.quickstart.page.FederationPage}.
 */
package anabranch.quickstart.page;
