// SPDX-License-Identifier: Apache-2.0

/**
 * What our own clients train. Start with {@link anabranch.training.torch.TorchTrainer}, which is a
 * participant's trainer once it has {@code data}; {@code model} has the networks as data, {@code
 * memory} says what training one takes, {@code evaluation} what it is worth, and {@code fleet} runs
 * many participants on one machine.
 */
package anabranch.training;
