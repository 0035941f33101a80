// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

/**
 * A property of a federation's rounds. It holds unless a setting rules it out, and a configuration
 * is refused if one setting needs what another rules out.
 *
 * @see DeclaresCapabilities
 */
public enum Capability {
  SYNCHRONOUS("synchronous rounds, in which all updates start from the same model version"),
  WHOLE_MODEL("rounds that train the whole model"),
  SAME_BLOCKS("that all sites of a round train the same blocks"),
  ALL_UPDATES("that every update of a round is aggregated"),
  EVALUATION("evaluation metrics from sites, which differential privacy does not cover"),
  SIMILARITY("the measured similarity of each round's updates"),

  PLAIN_TRAINING("plain local training, whose result is uploaded unchanged"),
  PER_SAMPLE_LOSS("a loss in which no sample affects the gradient of another"),
  INDEPENDENT_UPDATES(
      "updates that carry nothing over from earlier rounds, such as error feedback or method state"),

  DELTAS("updates that contain deltas, not weights"),
  ALL_ELEMENTS("updates that contain every element"),
  COMMON_POSITIONS(
      "that all sites send the same elements, because a site's own choice reveals its data"),
  FLOAT32("an encoding that does not quantize values"),
  NORM_PRESERVING("an encoding that preserves the norm of an update"),

  LINEAR_SUM("a result that is computed only from the weighted sum of the updates"),
  WEIGHTED_MEAN("a result that is exactly the weighted mean of the updates"),
  ZERO_FILL("that an element missing from an update counts as 0"),
  PER_ELEMENT_MEAN("that an element missing from an update is left out of the mean"),
  SAMPLE_WEIGHTS("weights that sites can apply themselves: their sample counts, or all equal"),
  SCALABLE_UPDATES("that the server can multiply each update by its own factor"),
  FIXED_NORM_LIMIT("a clipping limit that is fixed and the same for all sites"),
  ADDITIVE_STEP("that updates are added to the model without a discount or an optimizer step"),

  INDIVIDUAL_UPDATES("that the server can compare individual updates, not just their sum"),
  READABLE_UPDATES("that the server can read each update"),
  READABLE_MODEL("that the server can read the model");

  private final String description;

  Capability(String description) {
    this.description = description;
  }

  /** Completes the sentence "This setting requires ...". */
  public String description() {
    return description;
  }
}
