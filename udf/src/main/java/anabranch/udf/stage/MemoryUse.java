// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.stage;

/** What the job makes of the memory that clients declare, where rounds train the whole model. */
public enum MemoryUse {
  /** Every client trains all that fits, see {@link Spans}. */
  AUTO,
  /** Only those are drawn who can train the whole model, be it in micro-batches. */
  WHOLE,
  /** The manifest is not asked: the configuration says what training takes. */
  MANUAL
}
