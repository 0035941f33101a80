// SPDX-License-Identifier: Apache-2.0

/**
 * Model evaluation. The result type, {@link anabranch.training.evaluation.Evaluation}, is in the
 * {@code client} module so that the dashboard needs no training framework. The evaluators are in
 * the {@code training} module.
 */
package anabranch.training.evaluation;
