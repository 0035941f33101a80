// SPDX-License-Identifier: Apache-2.0

/** Deprecated names of the types in {@code anabranch.training.model}. See {@code docs/api.md}. */
package anabranch.client.model;
