// SPDX-License-Identifier: Apache-2.0
package anabranch.client.method;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.ServiceConfigurationError;
import java.util.ServiceLoader;
import java.util.Set;

/** The methods that a plan can ask clients for. */
public final class ClientMethods {

  /** The built-in methods, in the order in which they change what is encoded. */
  public static final List<ClientMethod> ALL = new BuiltInClientMethods().methods();

  private ClientMethods() {}

  /**
   * The built-in methods, those of the context class loader's {@link ClientMethodProvider}s, and
   * the given ones. Error feedback is last, because its residual must cover what all others
   * changed.
   *
   * @throws IllegalArgumentException if a provider fails or two methods have the same name
   */
  public static List<ClientMethod> available(List<ClientMethod> additional) {
    // An application's merged jar may have lost the service file of the built-in methods.
    List<ClientMethod> all = new ArrayList<>(ALL);
    for (ClientMethodProvider provider : providers()) {
      if (!(provider instanceof BuiltInClientMethods)) {
        all.addAll(methodsOf(provider));
      }
    }
    all.addAll(additional);
    requireDistinctNames(all);
    return all.stream()
        .sorted(Comparator.comparing(method -> method instanceof ErrorFeedback))
        .map(method -> ALL.contains(method) ? method : new GuardedMethod(method))
        .toList();
  }

  private static List<ClientMethodProvider> providers() {
    List<ClientMethodProvider> providers = new ArrayList<>();
    try {
      ServiceLoader.load(ClientMethodProvider.class).forEach(providers::add);
    } catch (ServiceConfigurationError | LinkageError e) {
      throw new IllegalArgumentException(
          ("a plug-in's ClientMethodProvider cannot be loaded: %s%s. Check the jar's"
                  + " META-INF/services/%s")
              .formatted(
                  e instanceof LinkageError ? e : e.getMessage(),
                  e.getCause() == null ? "" : " (%s)".formatted(e.getCause()),
                  ClientMethodProvider.class.getName()),
          e);
    }
    // The order of the class path must not change an update.
    providers.sort(Comparator.comparing(provider -> provider.getClass().getName()));
    return providers;
  }

  private static List<ClientMethod> methodsOf(ClientMethodProvider provider) {
    try {
      return List.copyOf(provider.methods());
    } catch (RuntimeException | LinkageError e) {
      throw new IllegalArgumentException(
          "methods() of %s failed: %s".formatted(provider.getClass().getName(), e), e);
    }
  }

  private static void requireDistinctNames(List<ClientMethod> methods) {
    Map<String, ClientMethod> owners = new HashMap<>();
    for (ClientMethod method : methods) {
      for (String name : namesOf(method)) {
        ClientMethod other = owners.putIfAbsent(name, method);
        if (other != null) {
          throw new IllegalArgumentException(
              "two client methods are named '%s': %s and %s. Rename or remove one"
                  .formatted(name, other.getClass().getName(), method.getClass().getName()));
        }
      }
    }
  }

  private static Set<String> namesOf(ClientMethod method) {
    try {
      return Set.copyOf(method.names());
    } catch (RuntimeException | LinkageError e) {
      throw new IllegalArgumentException(
          "names() of %s failed: %s".formatted(method.getClass().getName(), e), e);
    }
  }
}
