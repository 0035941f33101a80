// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.choice;

import java.io.IOException;
import java.io.InputStream;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.regex.Pattern;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;

/**
 * What a plug-in jar offers, read without loading its classes.
 *
 * @param providers class names in its service files
 * @param records names of its classes that use {@link Choice}
 */
record PluginJar(Path path, URL url, List<String> providers, List<String> records) {

  static final String SERVICES = "META-INF/services/";

  /** Named as text, because the job does not contain the client library. */
  private static final String CLIENT_PROVIDER = "anabranch.client.method.ClientMethodProvider";

  /** What the classes of a login library refer to. */
  private static final List<String> LOGIN_TYPES =
      List.of("org/apache/kafka/", "javax/security/auth/spi/LoginModule");

  /** Classes that refer to Kafka and are no login library, in a jar that was passed by mistake. */
  private static final Pattern PLATFORM =
      Pattern.compile("(anabranch|org/apache/(kafka|flink))/.*");

  /**
   * @throws PluginException if the file is missing or is not a jar
   */
  static PluginJar read(Path given) {
    if (!Files.isRegularFile(given)) {
      throw new PluginException(
          "plug-in %s %s: pass the path of a jar file"
              .formatted(
                  given.toAbsolutePath(),
                  Files.exists(given) ? "is not a file" : "does not exist"));
    }
    try (ZipFile jar = new ZipFile(given.toFile())) {
      List<String> providers = new ArrayList<>(listed(jar, ChoiceProvider.class.getName()));
      providers.addAll(listed(jar, CLIENT_PROVIDER));
      // The job jar's classes, if the plug-in bundles them.
      providers.removeIf(PluginJar::isBuiltIn);
      List<String> records =
          ChoiceSearch.annotatedIn(given, entry -> !isBuiltIn(entry.replace('/', '.')));
      Path path = given.toRealPath();
      return new PluginJar(path, path.toUri().toURL(), providers, records);
    } catch (IOException e) {
      throw unreadable(given, e);
    }
  }

  private static PluginException unreadable(Path jar, IOException cause) {
    return new PluginException(
        "plug-in %s is not a readable jar (%s): build or copy it again"
            .formatted(jar.toAbsolutePath(), cause.getMessage()),
        cause);
  }

  /** Whether it extends Kafka's client, as with a callback handler or a config provider. */
  boolean isLoginLibrary() {
    try {
      return !ChoiceSearch.mentioning(LOGIN_TYPES, path, PLATFORM.asMatchPredicate().negate())
          .isEmpty();
    } catch (IOException e) {
      throw unreadable(path, e);
    }
  }

  private static boolean isBuiltIn(String className) {
    return className.startsWith("anabranch.udf.") || className.startsWith("anabranch.client.");
  }

  private static List<String> listed(ZipFile jar, String service) throws IOException {
    ZipEntry entry = jar.getEntry(SERVICES + service);
    if (entry == null) {
      return List.of();
    }
    try (InputStream in = jar.getInputStream(entry)) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8)
          .lines()
          .map(line -> line.replaceFirst("#.*", "").strip())
          .filter(line -> !line.isEmpty())
          .toList();
    }
  }

  /**
   * Loads its {@link Choice} records.
   *
   * @param mayBeLibrary whether a jar without methods is acceptable
   * @throws PluginException if it has neither those nor a provider, and that is not acceptable
   */
  List<Class<?>> loadRecords(ClassLoader loader, BooleanSupplier mayBeLibrary) {
    List<Class<?>> types = new ArrayList<>();
    for (String name : records) {
      ChoiceSearch.load(name, loader)
          .filter(type -> type.isAnnotationPresent(Choice.class))
          .ifPresent(types::add);
    }
    if (types.isEmpty() && providers.isEmpty() && !mayBeLibrary.getAsBoolean()) {
      throw new PluginException(
          ("plug-in %s has no provider and no @Choice record: list a provider class in %s%s or"
                  + " %2$s%s. If a login library depends on it, pass both in the same way")
              .formatted(path, SERVICES, ChoiceProvider.class.getName(), CLIENT_PROVIDER));
    }
    return types;
  }
}
