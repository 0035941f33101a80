// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.privacy;

import anabranch.protocol.message.Noise;
import anabranch.protocol.privacy.PrivacyLoss;
import java.util.List;

/**
 * One client's stored privacy loss. Release 42278f1d stored a bare {@link PrivacyLoss}, which reads
 * as an account without sources.
 *
 * @param gaussian see {@link PrivacyLoss#gaussian}
 * @param renyi see {@link PrivacyLoss#renyi}
 * @param sources who has added noise in the federation so far
 * @param caveats of the federation's rounds so far
 */
public record PrivacyAccount(
    double gaussian, List<Double> renyi, List<Noise.By> sources, List<PrivacyCaveat> caveats) {}
