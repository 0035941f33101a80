// SPDX-License-Identifier: Apache-2.0
package anabranch.job.config;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The settings that anyone with access to Flink's web UI may see. */
final class PublicSettings {

  private static final String HIDDEN = "(hidden)";

  /** Key material and its location, and a URI, which may embed a login. */
  private static final Pattern SENSITIVE_KEY =
      Pattern.compile("[.-](key|key-file|openers)$|^checkpoint[.]dir$|password|secret|token");

  /** A parameter of a plug-in's method, as in {@code my-rule(api-token=...)}. */
  private static final Pattern SENSITIVE_PARAMETER =
      Pattern.compile("(?i)(password|passphrase|secret|token|key|credential)[\\w-]*\\s*=");

  private PublicSettings() {}

  /**
   * Returns every key with its effective value. Free-form sections such as {@code kafka.properties}
   * show only their names, because no pattern recognizes every secret.
   */
  static Map<String, String> of(List<EffectiveValue> values) {
    Map<String, ConfigKey<?>> declared =
        ConfigKeys.all().stream().collect(Collectors.toMap(ConfigKey::path, key -> key));
    Map<String, String> shown = new TreeMap<>();
    for (EffectiveValue value : values) {
      boolean sensitive =
          !declared.containsKey(value.path())
              || SENSITIVE_KEY.matcher(value.path()).find()
              || SENSITIVE_PARAMETER.matcher(value.text()).find();
      shown.put(value.path(), sensitive && value.given() ? HIDDEN : value.text().strip());
    }
    return shown;
  }
}
