// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.net.URISyntaxException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Finds {@link Choice} records that no {@link ChoiceProvider} lists. */
final class ChoiceSearch {

  private static final Logger LOG = LoggerFactory.getLogger(ChoiceSearch.class);
  private static final String SUFFIX = ".class";
  private static final String ANNOTATION = "L" + Choice.class.getName().replace('.', '/') + ";";

  private ChoiceSearch() {}

  /**
   * Finds records whose class is named after their choice, such as {@code TrimmedMean} for {@code
   * trimmed-mean}. Comparing file names takes milliseconds; reading every class would take seconds.
   */
  static List<Class<?>> namedAfter(String name, ClassLoader loader) {
    String file = name.replace("-", "") + SUFFIX;
    Predicate<String> matches =
        entry -> {
          int start = Math.max(entry.lastIndexOf('/'), entry.lastIndexOf('$')) + 1;
          return entry.length() - start == file.length()
              && entry.regionMatches(true, start, file, 0, file.length());
        };
    Set<String> classes = new LinkedHashSet<>();
    for (Path root : classPath(loader)) {
      try {
        classes.addAll(annotatedIn(root, matches));
      } catch (IOException | UncheckedIOException e) {
        LOG.debug("The JVM also ignores the unreadable class path entry {}", root, e);
      }
    }
    List<Class<?>> found = new ArrayList<>();
    for (String each : classes) {
      load(each, loader)
          .filter(type -> type.isAnnotationPresent(Choice.class))
          .filter(type -> ChoiceRecords.name(type).equals(name))
          .ifPresent(found::add);
    }
    return found;
  }

  /** The names of the classes in a jar or directory that mention the annotation. */
  static List<String> annotatedIn(Path root, Predicate<String> files) throws IOException {
    return mentioning(List.of(ANNOTATION), root, files);
  }

  /** The names of the classes in a jar or directory that mention one of these texts. */
  static List<String> mentioning(List<String> texts, Path root, Predicate<String> files)
      throws IOException {
    Predicate<String> wanted = files.and(entry -> entry.endsWith(SUFFIX));
    List<String> entries = new ArrayList<>();
    if (Files.isDirectory(root)) {
      // A directory on the class path can be the user's home; packages are not nested deeply.
      try (Stream<Path> paths = Files.walk(root, 8)) {
        for (Path path : (Iterable<Path>) paths::iterator) {
          String entry = root.relativize(path).toString().replace(File.separatorChar, '/');
          if (wanted.test(entry) && mentions(texts, Files.readAllBytes(path))) {
            entries.add(entry);
          }
        }
      }
    } else {
      try (ZipFile jar = new ZipFile(root.toFile())) {
        for (ZipEntry entry : Collections.list(jar.entries())) {
          if (wanted.test(entry.getName())) {
            try (InputStream in = jar.getInputStream(entry)) {
              if (mentions(texts, in.readAllBytes())) {
                entries.add(entry.getName());
              }
            }
          }
        }
      }
    }
    return entries.stream()
        .map(entry -> entry.substring(0, entry.length() - SUFFIX.length()).replace('/', '.'))
        .toList();
  }

  private static boolean mentions(List<String> texts, byte[] classFile) {
    return texts.stream().anyMatch(new String(classFile, StandardCharsets.ISO_8859_1)::contains);
  }

  /** Loads a class without running its static initializer. */
  static Optional<Class<?>> load(String className, ClassLoader loader) {
    try {
      return Optional.of(Class.forName(className, false, loader));
    } catch (ClassNotFoundException e) {
      return Optional.empty();
    } catch (LinkageError e) {
      throw new PluginException(
          ("the class %s cannot be loaded: %s. Compile it for this Java version and include its"
                  + " dependencies in its jar")
              .formatted(className, e),
          e);
    }
  }

  private static Set<Path> classPath(ClassLoader loader) {
    Set<Path> roots = new LinkedHashSet<>();
    for (ClassLoader each = loader; each != null; each = each.getParent()) {
      if (each instanceof URLClassLoader urls) {
        for (URL url : urls.getURLs()) {
          local(url).ifPresent(roots::add);
        }
      }
    }
    for (String entry : System.getProperty("java.class.path", "").split(File.pathSeparator)) {
      if (!entry.isEmpty()) {
        roots.add(Path.of(entry));
      }
    }
    return roots;
  }

  static Optional<Path> local(URL url) {
    try {
      return url.getProtocol().equals("file")
          ? Optional.of(Path.of(url.toURI()))
          : Optional.empty();
    } catch (URISyntaxException | IllegalArgumentException e) {
      // URL.toURI rejects unescaped characters, and Path.of a relative URL.
      return Optional.of(Path.of(url.getPath()));
    }
  }
}
