// SPDX-License-Identifier: Apache-2.0
package anabranch.api;

import static java.lang.reflect.Modifier.isPrivate;

import japicmp.cmp.JApiCmpArchive;
import japicmp.cmp.JarArchiveComparator;
import japicmp.cmp.JarArchiveComparatorOptions;
import japicmp.cmp.JarArchiveComparatorOptions.ClassPathMode;
import japicmp.model.AccessModifier;
import japicmp.model.JApiBehavior;
import japicmp.model.JApiClass;
import japicmp.model.JApiCompatibility;
import japicmp.model.JApiCompatibilityChange;
import japicmp.model.JApiCompatibilityChangeType;
import japicmp.model.JApiMethod;
import japicmp.model.JApiParameter;
import java.io.BufferedOutputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import javassist.bytecode.AnnotationDefaultAttribute;
import javassist.bytecode.ClassFile;

/** Finds source and binary incompatibilities with japicmp, regardless of the module of a class. */
final class JavaApi {

  /** These affect only classes that extend the type. */
  private static final Set<JApiCompatibilityChangeType> FOR_SUBTYPES =
      EnumSet.of(
          JApiCompatibilityChangeType.CLASS_NOW_NOT_EXTENDABLE,
          JApiCompatibilityChangeType.METHOD_ADDED_TO_INTERFACE,
          JApiCompatibilityChangeType.METHOD_ABSTRACT_ADDED_TO_CLASS,
          JApiCompatibilityChangeType.METHOD_ABSTRACT_ADDED_IN_SUPERCLASS,
          JApiCompatibilityChangeType.METHOD_ABSTRACT_ADDED_IN_IMPLEMENTED_INTERFACE);

  private JavaApi() {}

  /**
   * Returns one line per incompatible change.
   *
   * @param recorded the earlier API, as written by {@link JavaSignatures}
   * @param current finds the current classes
   * @param scratch an empty folder
   */
  static List<String> breaks(List<String> recorded, ClassLoader current, Path scratch)
      throws IOException {
    Path before = scratch.resolve("before.jar");
    Path after = scratch.resolve("after.jar");
    writeJars(JavaSignatures.stubs(recorded), current, before, after);

    JarArchiveComparatorOptions options = new JarArchiveComparatorOptions();
    options.setAccessModifier(AccessModifier.PROTECTED);
    options.setNoAnnotations(true);
    options.setClassPathMode(ClassPathMode.TWO_SEPARATE_CLASSPATHS);
    options.setOldClassPath(List.of(before.toString()));
    options.setNewClassPath(List.of(after.toString()));
    List<JApiClass> types =
        new JarArchiveComparator(options)
            .compare(
                new JApiCmpArchive(before.toFile(), "before"),
                new JApiCmpArchive(after.toFile(), "after"));

    Predicate<String> sealed = JavaSignatures.sealed(recorded);
    List<String> breaks = new ArrayList<>();
    for (JApiClass type : types) {
      breaks.addAll(breaks(type, sealed.test(type.getFullyQualifiedName())));
    }
    return breaks.stream().distinct().sorted().toList();
  }

  private static void writeJars(List<ClassFile> stubs, ClassLoader current, Path before, Path after)
      throws IOException {
    try (ZipOutputStream old = new ZipOutputStream(Files.newOutputStream(before));
        ZipOutputStream now = new ZipOutputStream(Files.newOutputStream(after))) {
      old.setLevel(0);
      now.setLevel(0);
      for (ClassFile stub : stubs) {
        String entry = stub.getName().replace('.', '/') + ".class";
        old.putNextEntry(new ZipEntry(entry));
        DataOutputStream out = new DataOutputStream(new BufferedOutputStream(old));
        stub.write(out);
        out.flush();
        try (InputStream bytes = current.getResourceAsStream(entry)) {
          if (bytes != null) {
            now.putNextEntry(new ZipEntry(entry));
            bytes.transferTo(now);
          }
        }
      }
    }
  }

  private static List<String> breaks(JApiClass type, boolean sealed) {
    String name = type.getFullyQualifiedName();
    if (type.getNewClass().isEmpty()) {
      return List.of(name + ": CLASS_REMOVED");
    }
    List<String> found = new ArrayList<>(breaks(name, type, sealed));
    found.addAll(breaks(name, type.getSuperclass(), sealed));
    type.getInterfaces().forEach(parent -> found.addAll(breaks(name, parent, sealed)));
    type.getFields().forEach(f -> found.addAll(breaks(name + "." + f.getName(), f, sealed)));
    type.getConstructors().stream()
        .filter(
            c -> c.getOldConstructor().filter(old -> !isPrivate(old.getModifiers())).isPresent())
        .forEach(c -> found.addAll(breaks(name + parameters(c), c, sealed)));
    for (JApiMethod method : type.getMethods()) {
      String where = name + "." + method.getName() + parameters(method);
      found.addAll(breaks(where, method, sealed || hasAnnotationDefault(method)));
      found.addAll(breaks(where, method.getReturnType(), sealed));
      method.getParameters().forEach(parameter -> found.addAll(breaks(where, parameter, sealed)));
    }
    return found;
  }

  private static List<String> breaks(String where, JApiCompatibility part, boolean noSubtypes) {
    return part.getCompatibilityChanges().stream()
        .filter(change -> !change.isBinaryCompatible() || !change.isSourceCompatible())
        .map(JApiCompatibilityChange::getType)
        .filter(change -> !(noSubtypes && FOR_SUBTYPES.contains(change)))
        .map(change -> where + ": " + change)
        .toList();
  }

  private static boolean hasAnnotationDefault(JApiMethod method) {
    return method
        .getNewMethod()
        .map(now -> now.getMethodInfo2().getAttribute(AnnotationDefaultAttribute.tag))
        .isPresent();
  }

  private static String parameters(JApiBehavior method) {
    return method.getParameters().stream()
        .map(JApiParameter::getType)
        .map(type -> type.substring(type.lastIndexOf('.') + 1))
        .collect(Collectors.joining(", ", "(", ")"));
  }
}
