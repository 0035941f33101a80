// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.round;

import java.nio.file.Path;

/** The same states in format 6, as release ec888653 wrote them. */
class ReleasedSectionsTest extends ReleasedCoordinatorStateTest {

  @Override
  Path fixtures() {
    return FIXTURES.resolveSibling("ec888653");
  }
}
