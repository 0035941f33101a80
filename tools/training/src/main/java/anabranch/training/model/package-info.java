// SPDX-License-Identifier: Apache-2.0

/**
 * The networks that clients train, as data: layers in blocks, the tensors that these have, and
 * their values in version 0. Nothing here knows how a network is computed. Start with {@link
 * anabranch.training.model.Architecture}; {@link anabranch.training.model.ModelChoice} fits one to
 * a data set, {@link anabranch.training.model.StagedBlocks} says how one is cut into stages.
 */
package anabranch.training.model;
