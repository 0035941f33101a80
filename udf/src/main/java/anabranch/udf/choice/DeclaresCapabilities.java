// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

import java.util.Set;

/**
 * States which other settings an implementation can be combined with.
 *
 * <p>Each extension interface has a static method {@code declarationOf} that adds these sets to
 * safe defaults. An implementation therefore cannot lose a default by overriding a method here.
 */
public interface DeclaresCapabilities {

  /** Capabilities without which this implementation does not work. */
  default Set<Capability> needs() {
    return Set.of();
  }

  /** Capabilities that a federation does not have when it uses this implementation. */
  default Set<Capability> rulesOut() {
    return Set.of();
  }

  /**
   * Capabilities that the interface rules out as a precaution, but that this implementation
   * preserves. This cannot lift a limit of the server itself.
   */
  default Set<Capability> supports() {
    return Set.of();
  }
}
