// SPDX-License-Identifier: Apache-2.0
package example;

import anabranch.udf.choice.ChoiceProvider;
import java.util.List;

/** Listed in {@code META-INF/services/anabranch.udf.choice.ChoiceProvider}. */
public final class ExampleProvider implements ChoiceProvider {

  @Override
  public List<Class<? extends Record>> choices() {
    return List.of(Midrange.class, FedNova.class);
  }
}
