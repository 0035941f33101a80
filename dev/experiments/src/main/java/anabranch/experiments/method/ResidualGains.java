// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments.method;

import static anabranch.experiments.method.Personal.RESIDUAL;
import static anabranch.experiments.method.PersonalWorkload.PERSONAL;

import anabranch.experiments.ConfiguredSettings;
import anabranch.experiments.Runs;
import java.util.List;

/** The paired gains of the personal models of {@code personal-residual} in one scenario. */
record ResidualGains(Runs<ConfiguredSettings> runs, String scenario) {

  /** Over one figure of another method, for each seed that both have. */
  List<Double> over(String method, String figure) {
    var others = runs.of(method, scenario);
    return runs.of(RESIDUAL, scenario).entrySet().stream()
        .filter(run -> others.containsKey(run.getKey()))
        .map(run -> run.getValue().figure(PERSONAL) - others.get(run.getKey()).figure(figure))
        .toList();
  }
}
