// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import anabranch.udf.choice.Declaration;
import java.util.Optional;
import java.util.function.Function;

/**
 * What the value of one key needs and rules out. A key may have several of these.
 *
 * @param condition the other setting under which the declaration applies, or empty
 * @param remedy an instruction that resolves a conflict with the given declaration, if one is known
 */
record DeclaredSetting(
    ConfigKey<?> key,
    Declaration declaration,
    String condition,
    Function<Declaration, Optional<String>> remedy) {}
