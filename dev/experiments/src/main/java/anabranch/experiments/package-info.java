// SPDX-License-Identifier: Apache-2.0

/**
 * How methods compare. An experiment is a package of its own that extends {@link
 * anabranch.experiments.Experiment}; here is what all have in common. {@link
 * anabranch.experiments.ExperimentRunner} makes the runs that are not there, {@link
 * anabranch.experiments.Measurement} runs one federation, {@link anabranch.experiments.Runs}
 * compares them. {@code federation} runs whole federations, in a cluster or in one thread.
 */
package anabranch.experiments;
