// SPDX-License-Identifier: Apache-2.0
/**
 * Many runs on one set of enrolled sites. Each run is an ordinary federation with its own topics
 * and job; {@link anabranch.server.runs.RunManager} queues them and stores their results.
 */
package anabranch.server.runs;
