// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.extension;

import java.io.IOException;

/** Supplies the built-in models. Register it in {@code META-INF/services}. */
public interface ModelProvider {

  /**
   * Defines the requested model.
   *
   * @throws IllegalArgumentException if the request is invalid or the model does not fit the
   *     dataset
   * @throws IOException if the dataset cannot be read
   */
  BuiltInModel define(ModelRequest request) throws IOException;
}
