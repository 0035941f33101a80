// SPDX-License-Identifier: Apache-2.0

/**
 * What a fleet of up to millions of clients costs the coordinator. Start with {@link
 * anabranch.bench.fleet.FleetBenchmark}.
 */
package anabranch.bench.fleet;
