// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

import java.lang.reflect.Modifier;
import java.lang.reflect.RecordComponent;
import java.nio.file.Path;
import java.security.CodeSource;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;

/** Checks the declaration of a {@link Choice} record. */
final class ChoiceRecords {

  private static final Pattern NAME = Pattern.compile("[a-z][a-z0-9]*(-[a-z0-9]+)*");
  private static final Pattern COMPONENT = Pattern.compile("[a-z][A-Za-z0-9]*");

  private ChoiceRecords() {}

  static boolean isName(String text) {
    return NAME.matcher(text).matches();
  }

  static String name(Class<?> type) {
    return type.getAnnotation(Choice.class).name();
  }

  /**
   * @throws PluginException listing everything that is wrong with the declaration
   */
  static Class<? extends Record> requireValid(Class<?> type) {
    List<String> problems = new ArrayList<>();
    if (!type.isRecord() || !Modifier.isPublic(type.getModifiers())) {
      problems.add("it must be a public record");
    }
    if (!type.isAnnotationPresent(Choice.class)) {
      problems.add("it must be annotated with @Choice");
    } else if (!isName(name(type))) {
      problems.add(
          "its name '%s' must be lower-case words joined by hyphens".formatted(name(type)));
    }
    if (kinds(type).isEmpty()) {
      problems.add("it must implement an extension interface, such as ServerOptimizer");
    }
    if (type.isRecord()) {
      for (RecordComponent component : type.getRecordComponents()) {
        check(component, problems);
      }
    }
    if (!problems.isEmpty()) {
      throw new PluginException(
          "%s is not a valid method: %s".formatted(describe(type), String.join("; ", problems)));
    }
    return type.asSubclass(Record.class);
  }

  private static void check(RecordComponent component, List<String> problems) {
    String subject = "component '%s'".formatted(component.getName());
    Parameter range = component.getAnnotation(Parameter.class);
    boolean integer = component.getType() == int.class;
    if (!COMPONENT.matcher(component.getName()).matches()) {
      problems.add(subject + " must be named in lowerCamelCase");
    }
    if (!integer && component.getType() != double.class) {
      problems.add(subject + " must be an int or a double");
    } else if (range == null) {
      problems.add(subject + " must be annotated with @Parameter");
    } else if (!Double.isFinite(range.from()) || !Double.isFinite(range.to())) {
      problems.add(subject + " must have finite bounds");
    } else if (integer && (range.from() < Integer.MIN_VALUE || range.to() > Integer.MAX_VALUE)) {
      problems.add(subject + " has bounds that do not fit an int");
    } else if (!allows(component, range.fallback())) {
      problems.add(
          "%s has the fallback %s, which its own type and range do not allow"
              .formatted(subject, range.fallback()));
    }
  }

  /** Whether a value fits the type and the range of a component. */
  static boolean allows(RecordComponent component, double value) {
    Parameter range = component.getAnnotation(Parameter.class);
    return (range.above() ? value > range.from() : value >= range.from())
        && (range.below() ? value < range.to() : value <= range.to())
        && (component.getType() != int.class || value == Math.rint(value));
  }

  /**
   * The extension interfaces of a type, most general first. They are recognized by their package,
   * because they depend on this package and cannot be imported here.
   */
  static Set<Class<?>> kinds(Class<?> type) {
    Set<Class<?>> kinds = new LinkedHashSet<>();
    for (Class<?> parent : type.getInterfaces()) {
      kinds.addAll(kinds(parent));
      String home = parent.getPackageName();
      if (home.startsWith("anabranch.udf.") && !home.equals(Choice.class.getPackageName())) {
        kinds.add(parent);
      }
    }
    return kinds;
  }

  /** The class name and the jar that contains it. */
  static String describe(Class<?> type) {
    return jar(type).isEmpty() ? type.getName() : "%s (%s)".formatted(type.getName(), jar(type));
  }

  private static String jar(Class<?> type) {
    CodeSource source = type.getProtectionDomain().getCodeSource();
    if (source == null || source.getLocation() == null) {
      return "";
    }
    return ChoiceSearch.local(source.getLocation())
        .map(Path::toString)
        .orElse(source.getLocation().getPath());
  }
}
