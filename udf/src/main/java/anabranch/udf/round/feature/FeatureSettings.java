// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round.feature;

import anabranch.protocol.message.TrainingSettings;
import anabranch.udf.aggregation.MagnitudeBounds;
import anabranch.udf.privacy.PrivacyCaveat;
import anabranch.udf.privacy.PrivacyPolicy;
import anabranch.udf.round.sampling.ClientSampling;
import anabranch.udf.round.selection.Selection;
import anabranch.udf.round.weighting.WeightingPolicy;
import anabranch.udf.round.work.LocalWork;
import anabranch.udf.version.AveragePolicy;
import java.util.Set;

/**
 * The part of the configuration that features read.
 *
 * @param text the settings that differ from their defaults
 * @param caveats what this configuration means for a privacy claim
 */
public record FeatureSettings(
    String text,
    TrainingSettings training,
    MagnitudeBounds bounds,
    PrivacyPolicy privacy,
    Set<PrivacyCaveat> caveats,
    Selection selection,
    WeightingPolicy weighting,
    ClientSampling sampling,
    LocalWork work,
    AveragePolicy average,
    int quorum) {}
