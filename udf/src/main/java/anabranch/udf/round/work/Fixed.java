// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.work;

import anabranch.udf.choice.Choice;

/** All of it, in every round. */
@Choice(name = "fixed", purpose = "Always the configured amount.")
public record Fixed() implements LocalWork {}
