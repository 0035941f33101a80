// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation;

/** How finely updates are rounded before they are summed. */
public enum GridMode {
  /** Adaptive, unless the federation was restored from a release that had only the fixed grid. */
  AUTO,
  /** Every tensor is summed to float32 precision at its own scale. */
  ADAPTIVE,
  /** All tensors of a block share one step, which follows from the magnitude bounds. */
  FIXED
}
