// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.method;

import anabranch.udf.choice.Choice;

/** A method that only clients implement, so that it needs no plug-in on the server. */
@Choice(
    name = "custom",
    purpose =
        "A client method of your own, named in `training.extra.method`. The server needs no plug-in"
            + " for it.")
public record Custom() implements TrainingMethod {}
