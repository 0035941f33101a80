// SPDX-License-Identifier: Apache-2.0

/**
 * Training and test data, and how they are divided among simulated clients. Start with {@link
 * anabranch.training.data.DatasetCatalog}, which opens {@link anabranch.training.data.FashionMnist}
 * and {@link anabranch.training.data.Hospital} by name; a {@link anabranch.training.data.Partition}
 * divides one; {@link anabranch.training.data.LocalData} is what a single client then has. Data of
 * your own implement {@link anabranch.training.data.Dataset}.
 */
package anabranch.training.data;
