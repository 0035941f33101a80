// SPDX-License-Identifier: Apache-2.0

/** What robust aggregation is worth when some clients are hostile. */
package anabranch.experiments.robust;
