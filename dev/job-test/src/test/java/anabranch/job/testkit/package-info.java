// SPDX-License-Identifier: Apache-2.0

/**
 * What tests of a running job are made of: a federation for which updates are recorded, clients
 * that send them, and a reader that holds published versions against each other. Start with {@link
 * anabranch.job.testkit.RecordedFederation} and {@link anabranch.job.testkit.Participants}.
 */
package anabranch.job.testkit;
