// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/** Methods that are made of keys of {@code federation.yaml} alone, in the order of their table. */
public final class ConfiguredMethods {

  private final Map<String, List<String>> keys = new LinkedHashMap<>();

  /**
   * Adds a method.
   *
   * @param configuration each {@code key=value}
   */
  public ConfiguredMethods with(String method, String... configuration) {
    keys.put(method, List.of(configuration));
    return this;
  }

  public List<String> names() {
    return List.copyOf(keys.keySet());
  }

  /**
   * What a method sets.
   *
   * @throws IllegalArgumentException if there is no such method
   */
  public List<String> keys(String method) {
    List<String> configuration = keys.get(method);
    if (configuration == null) {
      throw new IllegalArgumentException(
          "there is no method '%s', only %s".formatted(method, keys.keySet()));
    }
    return configuration;
  }

  /** Keys as a cell of a page's table has them. */
  public static String cell(List<String> configuration) {
    return configuration.stream()
        .map(key -> "`%s`".formatted(key.replace("=", ": ")))
        .collect(Collectors.joining(", "));
  }
}
