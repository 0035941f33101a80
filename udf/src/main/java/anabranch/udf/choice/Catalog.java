// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.ServiceConfigurationError;
import java.util.ServiceLoader;
import java.util.WeakHashMap;
import java.util.concurrent.ConcurrentHashMap;

/**
 * The methods that one class loader can see. There is one catalog per loader, because an embedded
 * Flink cluster shares these classes between jobs that have different plug-ins.
 */
final class Catalog {

  private static final String BUILT_IN = "anabranch.udf.builtin.BuiltInChoices";
  private static final Map<ClassLoader, Catalog> BY_LOADER = new WeakHashMap<>();

  private final List<Class<? extends Record>> registered = new ArrayList<>();
  private final Map<Class<?>, Map<String, Class<? extends Record>>> byKind =
      new ConcurrentHashMap<>();
  private final Map<String, List<Class<? extends Record>>> unregistered = new ConcurrentHashMap<>();

  private Catalog(ClassLoader loader) {
    for (ChoiceProvider provider : providers(loader)) {
      for (Class<?> type : choicesOf(provider)) {
        add(type, registered);
      }
    }
  }

  /**
   * @throws PluginException if a provider or one of its records is invalid
   */
  static synchronized Catalog of(ClassLoader loader) {
    Catalog catalog = BY_LOADER.get(loader);
    if (catalog == null) {
      catalog = new Catalog(loader);
      BY_LOADER.put(loader, catalog);
    }
    return catalog;
  }

  /**
   * The thread's context class loader, which in a Flink task is the user-code class loader. Threads
   * of shared pools have one that cannot see the job.
   */
  static ClassLoader contextLoader() {
    ClassLoader context = Thread.currentThread().getContextClassLoader();
    try {
      if (context != null && context.loadClass(Choice.class.getName()) == Choice.class) {
        return context;
      }
    } catch (ClassNotFoundException | IllegalStateException e) {
      // It cannot see the job, or Flink has closed it because its job has ended.
    }
    return Choice.class.getClassLoader();
  }

  private static List<ChoiceProvider> providers(ClassLoader loader) {
    List<ChoiceProvider> providers = new ArrayList<>();
    try {
      ServiceLoader.load(ChoiceProvider.class, loader).forEach(providers::add);
    } catch (ServiceConfigurationError | LinkageError e) {
      throw new PluginException(
          "a plug-in's ChoiceProvider cannot be loaded: %s%s. Check the jar's META-INF/services/%s"
              .formatted(
                  e instanceof LinkageError ? e : e.getMessage(),
                  e.getCause() == null ? "" : " (%s)".formatted(e.getCause()),
                  ChoiceProvider.class.getName()),
          e);
    }
    if (providers.stream().noneMatch(provider -> isBuiltIn(provider))) {
      throw new PluginException(
          ("the built-in methods are not registered: META-INF/services/%s does not list %s. When"
                  + " merging jars, merge their service files, too")
              .formatted(ChoiceProvider.class.getName(), BUILT_IN));
    }
    // Flink's child-first loader would list plug-ins first.
    providers.sort(Comparator.comparing(provider -> !isBuiltIn(provider)));
    return providers;
  }

  private static boolean isBuiltIn(ChoiceProvider provider) {
    return provider.getClass().getName().equals(BUILT_IN);
  }

  private static List<Class<? extends Record>> choicesOf(ChoiceProvider provider) {
    try {
      return List.copyOf(Objects.requireNonNull(provider.choices(), "it returned null"));
    } catch (RuntimeException | LinkageError e) {
      throw new PluginException(
          "choices() of %s failed: %s".formatted(ChoiceRecords.describe(provider.getClass()), e),
          e);
    }
  }

  private static void add(Class<?> candidate, List<Class<? extends Record>> types) {
    Class<? extends Record> type = ChoiceRecords.requireValid(candidate);
    if (types.contains(type)) {
      return;
    }
    String name = ChoiceRecords.name(type);
    for (Class<?> other : types) {
      if (ChoiceRecords.name(other).equals(name)) {
        for (Class<?> kind : ChoiceRecords.kinds(type)) {
          if (kind.isAssignableFrom(other)) {
            throw duplicate(kind, other, type);
          }
        }
      }
    }
    types.add(type);
  }

  static PluginException duplicate(Class<?> kind, Class<?> first, Class<?> second) {
    return new PluginException(
        "two %s methods are named '%s': %s and %s. Rename one or remove its jar"
            .formatted(
                kind.getSimpleName(),
                ChoiceRecords.name(first),
                ChoiceRecords.describe(first),
                ChoiceRecords.describe(second)));
  }

  /**
   * @throws PluginException if one of these records is invalid or its name is taken
   */
  void requireCompatible(List<Class<?>> candidates) {
    List<Class<? extends Record>> all = new ArrayList<>(registered);
    candidates.forEach(type -> add(type, all));
  }

  /** The registered methods of a kind by name, built-in ones first. */
  Map<String, Class<? extends Record>> registered(Class<?> kind) {
    return byKind.computeIfAbsent(
        kind,
        key -> {
          Map<String, Class<? extends Record>> types = new LinkedHashMap<>();
          registered.stream()
              .filter(kind::isAssignableFrom)
              .forEach(type -> types.put(ChoiceRecords.name(type), type));
          return types;
        });
  }

  /** Finds a method by its registered name, by its class name, or on the class path. */
  static Optional<Class<? extends Record>> find(ClassLoader loader, Class<?> kind, String name) {
    Catalog catalog = of(loader);
    Class<? extends Record> known = catalog.registered(kind).get(name);
    if (known != null) {
      return Optional.of(known);
    }
    List<Class<? extends Record>> found =
        catalog.unregistered.computeIfAbsent(name, key -> search(loader, key)).stream()
            .filter(kind::isAssignableFrom)
            .toList();
    if (found.size() > 1) {
      throw duplicate(kind, found.get(0), found.get(1));
    }
    return found.stream().findFirst();
  }

  private static List<Class<? extends Record>> search(ClassLoader loader, String name) {
    List<Class<? extends Record>> found = new ArrayList<>();
    if (ChoiceRecords.isName(name)) {
      for (Class<?> type : ChoiceSearch.namedAfter(name, loader)) {
        found.add(ChoiceRecords.requireValid(type));
      }
    } else {
      ChoiceSearch.load(name, loader)
          .filter(type -> !type.isInterface() && !ChoiceRecords.kinds(type).isEmpty())
          .ifPresent(type -> found.add(ChoiceRecords.requireValid(type)));
    }
    return found;
  }
}
