// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

import java.util.List;

/**
 * Registers server-side methods. Implementations are found by {@link java.util.ServiceLoader}: they
 * need a public constructor without arguments and a line in {@code
 * META-INF/services/anabranch.udf.choice.ChoiceProvider}.
 */
public interface ChoiceProvider {

  /**
   * Returns public records annotated with {@link Choice}. The extension interface that a record
   * implements, such as {@code ServerOptimizer}, determines the configuration key that accepts it.
   */
  List<Class<? extends Record>> choices();
}
