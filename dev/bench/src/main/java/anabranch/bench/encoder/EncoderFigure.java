// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.encoder;

/**
 * How long one update takes to encode, in milliseconds of a core.
 *
 * @param preset by which it is encoded
 * @param javaMilliseconds of the client in Java
 * @param pythonMilliseconds of the client in Python
 */
public record EncoderFigure(String preset, double javaMilliseconds, double pythonMilliseconds) {

  /** How many times as long Python takes. */
  public double ratio() {
    return pythonMilliseconds / javaMilliseconds;
  }
}
