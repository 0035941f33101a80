// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import anabranch.udf.choice.Choice;
import java.lang.reflect.Modifier;
import java.lang.reflect.RecordComponent;
import java.net.URISyntaxException;
import java.security.CodeSource;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Where a user's method comes from, for error messages.
 *
 * @param name the method's name in the configuration
 * @param jar the jar or directory from which its class was loaded
 */
public record PluginOrigin(String name, String className, String jar) {

  /** Empty unless the class is a method that is not built in. */
  public static Optional<PluginOrigin> of(Class<?> type) {
    Choice choice = type.getAnnotation(Choice.class);
    if (choice == null || isBuiltIn(type)) {
      return Optional.empty();
    }
    return Optional.of(
        new PluginOrigin(choice.name(), type.getName(), SubmittedJars.original(jarOf(type))));
  }

  /** Asked for every segment of every round, so the usual case must not parse a location. */
  private static boolean isBuiltIn(Class<?> type) {
    return type.getName().startsWith("anabranch.udf.")
        && (type.getProtectionDomain() == Choice.class.getProtectionDomain()
            || jarOf(type).equals(jarOf(Choice.class)));
  }

  /** The plug-ins among the components of a public record, at any depth. */
  public static List<PluginOrigin> usedIn(Object settings) {
    if (!(settings instanceof Record) || !Modifier.isPublic(settings.getClass().getModifiers())) {
      return List.of();
    }
    Optional<PluginOrigin> origin = of(settings.getClass());
    if (origin.isPresent()) {
      return List.of(origin.get());
    }
    return Stream.of(settings.getClass().getRecordComponents())
        .flatMap(component -> usedIn(valueOf(component, settings)).stream())
        .distinct()
        .toList();
  }

  private static Object valueOf(RecordComponent component, Object record) {
    try {
      return component.getAccessor().invoke(record);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("cannot read " + component, e);
    }
  }

  private static String jarOf(Class<?> type) {
    CodeSource source = type.getProtectionDomain().getCodeSource();
    if (source == null || source.getLocation() == null) {
      return "an unknown jar";
    }
    String path = source.getLocation().getPath();
    try {
      return Objects.requireNonNullElse(source.getLocation().toURI().getPath(), path);
    } catch (URISyntaxException e) {
      return path;
    }
  }

  @Override
  public String toString() {
    return "'%s' (class %s in %s)".formatted(name, className, jar);
  }
}
