// SPDX-License-Identifier: Apache-2.0
/** Line charts for the pages of benchmarks and experiments. */
package anabranch.bench.plot;
