// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;

/**
 * Loads plug-in jars. They are added to the context class loader of the current thread, so that
 * this thread and the threads that it starts see their methods in every registry. Kafka's clients
 * also look there for the classes of a login library.
 */
public final class Plugins {

  private Plugins() {}

  /**
   * Loads jars in addition to those that the current thread already has.
   *
   * @throws PluginException if a jar is missing, unreadable or offers nothing, if a method is
   *     declared incorrectly, or if two methods of a kind have the same name
   */
  public static void install(List<Path> paths) {
    ClassLoader parent = Catalog.contextLoader();
    Map<Path, PluginJar> jars = new LinkedHashMap<>();
    installed().forEach(jar -> jars.put(jar.path(), jar));
    List<PluginJar> added = new ArrayList<>();
    for (Path path : paths) {
      PluginJar jar = PluginJar.read(path);
      if (jars.putIfAbsent(jar.path(), jar) == null) {
        added.add(jar);
      }
    }
    if (added.isEmpty()) {
      return;
    }
    Loader loader = new Loader(List.copyOf(jars.values()), added, parent);
    requireDistinctClasses(loader.jars);
    List<Class<?>> records = new ArrayList<>();
    loader.jars.forEach(jar -> records.addAll(jar.loadRecords(loader, loader::hasLoginLibrary)));
    Catalog.of(loader).requireCompatible(records);
    Thread.currentThread().setContextClassLoader(loader);
  }

  /** Runs an action with jars {@linkplain #install installed}, and removes them afterwards. */
  public static <T> T callWith(List<Path> paths, Callable<T> action) throws Exception {
    ClassLoader before = Thread.currentThread().getContextClassLoader();
    try {
      install(paths);
      return action.call();
    } finally {
      Thread.currentThread().setContextClassLoader(before);
    }
  }

  /** The current thread's plug-in jars, which a job has to send to the cluster. */
  public static List<Path> jars() {
    return installed().stream().map(PluginJar::path).toList();
  }

  private static List<PluginJar> installed() {
    return Catalog.contextLoader() instanceof Loader loader ? loader.jars : List.of();
  }

  /** A class loader would silently use the first of two versions of a plug-in. */
  private static void requireDistinctClasses(List<PluginJar> jars) {
    Map<String, Path> owners = new HashMap<>();
    for (PluginJar jar : jars) {
      for (String name : Stream.concat(jar.providers().stream(), jar.records().stream()).toList()) {
        Path other = owners.putIfAbsent(name, jar.path());
        if (other != null && !other.equals(jar.path())) {
          throw new PluginException(
              "the plug-ins %s and %s both contain %s: pass only one of them"
                  .formatted(other, jar.path(), name));
        }
      }
    }
  }

  /** Never closed: classes load lazily, also in shutdown hooks. */
  private static final class Loader extends URLClassLoader {

    static {
      registerAsParallelCapable();
    }

    /** Its own jars and those of its parents. */
    private final List<PluginJar> jars;

    private boolean hasLoginLibrary;

    Loader(List<PluginJar> jars, List<PluginJar> own, ClassLoader parent) {
      super("plug-ins", own.stream().map(PluginJar::url).toArray(URL[]::new), parent);
      this.jars = jars;
    }

    /** Any other jar may then be one of its dependencies. */
    boolean hasLoginLibrary() {
      hasLoginLibrary = hasLoginLibrary || jars.stream().anyMatch(PluginJar::isLoginLibrary);
      return hasLoginLibrary;
    }
  }
}
