// SPDX-License-Identifier: Apache-2.0

/**
 * What a model is worth: {@link anabranch.training.evaluation.Evaluator} measures one, {@link
 * anabranch.training.evaluation.LocalOnlyBaseline} tells what clients reach without a federation.
 */
package anabranch.training.evaluation;
