// SPDX-License-Identifier: Apache-2.0

/** Who has to send, and how often: sampling by news, and longer local training. */
package anabranch.experiments.sampling;
