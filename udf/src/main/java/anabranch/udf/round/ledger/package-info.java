// SPDX-License-Identifier: Apache-2.0

/**
 * Accounts for every consumed record, and collects the notices for sites and operators.
 *
 * <p>Internal: not a supported API.
 */
package anabranch.udf.round.ledger;
