// SPDX-License-Identifier: Apache-2.0

/** An example plug-in with an aggregation rule and FedNova. */
package example;
