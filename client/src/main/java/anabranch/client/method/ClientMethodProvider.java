// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import java.util.List;

/**
 * Registers client methods. Implementations are found by {@link java.util.ServiceLoader}: they need
 * a public constructor without arguments and a line in {@code
 * META-INF/services/anabranch.client.method.ClientMethodProvider}.
 */
public interface ClientMethodProvider {

  /** Returns the methods in the order in which they change an update. */
  List<ClientMethod> methods();
}
