// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

/** Neither a built-in method nor a loaded plug-in has the requested name. */
public final class UnknownChoiceException extends IllegalArgumentException {

  private static final long serialVersionUID = 1L;

  private final Class<?> kind;
  private final String name;

  UnknownChoiceException(Class<?> kind, String name, String message) {
    super(message);
    this.kind = kind;
    this.name = name;
  }

  /** The extension interface, such as {@code AggregationRule}. */
  public Class<?> kind() {
    return kind;
  }

  /** The requested name, without parameters. */
  public String name() {
    return name;
  }
}
