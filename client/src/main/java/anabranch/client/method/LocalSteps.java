// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import java.util.Set;

/** FedCOM keeps nothing: its steps, its encoding and its rate are settings of the plan. */
public final class LocalSteps implements ClientMethod {

  @Override
  public Set<String> names() {
    return Set.of("fedcom");
  }
}
