// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.aggregation;

import anabranch.protocol.model.Role;
import java.io.Serializable;

/**
 * How large the values of an update may be: |x| ≤ 2^E. The bound caps what one client can do.
 *
 * @param parameters E for parameters and auxiliary tensors
 * @param buffers E for buffers
 */
public record MagnitudeBounds(int parameters, int buffers) implements Serializable {

  /** The default for parameters: a larger step means that training has diverged. */
  public static final int DEFAULT_PARAMETERS = 64;

  /** The default for buffers, which admits every float32. */
  public static final int DEFAULT_BUFFERS = 128;

  private static final int OF_FIXED_GRID = 16;

  /** The exponent that a fixed grid is made for: the bound, unless that is the default. */
  public int gridExponent(Role role) {
    int unset = role == Role.BUFFER ? DEFAULT_BUFFERS : DEFAULT_PARAMETERS;
    return maxExponent(role) == unset ? OF_FIXED_GRID : maxExponent(role);
  }

  /** The configuration key that holds a role's bound. */
  public static String key(Role role) {
    return role == Role.BUFFER ? "model.max-exponent.buffers" : "model.max-exponent.parameters";
  }

  public int maxExponent(Role role) {
    return role == Role.BUFFER ? buffers : parameters;
  }
}
