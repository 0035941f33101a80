// SPDX-License-Identifier: Apache-2.0

/**
 * The job that adds the exact sums of all questions to one set of sites. Start with {@link
 * anabranch.job.sums.SumsJob}.
 */
package anabranch.job.sums;
