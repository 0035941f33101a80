// SPDX-License-Identifier: Apache-2.0
/**
 * Rounds as the quickstart tells them. Start with {@link
 * anabranch.quickstart.report.ReportedRound}.
 */
package anabranch.quickstart.report;
