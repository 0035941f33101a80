// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** What the jar that users submit has in it, and what it must not have. */
class JobJarITCase {

  private static List<String> classes;
  private static String mainClass;

  @BeforeAll
  static void readJar() throws IOException {
    Path path = Repository.ROOT.resolve(Repository.JOB_JAR);
    classes = classesOf(path);
    try (JarFile jar = new JarFile(path.toFile())) {
      mainClass = jar.getManifest().getMainAttributes().getValue("Main-Class");
    }
  }

  private static List<String> classesOf(Path path) throws IOException {
    try (JarFile jar = new JarFile(path.toFile())) {
      return jar.stream()
          .map(ZipEntry::getName)
          .filter(name -> name.endsWith(".class") && !name.startsWith("META-INF/"))
          .filter(name -> !name.equals("module-info.class"))
          .toList();
    }
  }

  @Test
  void hasTheJobAndItsKafkaConnector() {
    assertThat(classes)
        .contains(
            mainClass.replace('.', '/') + ".class",
            "anabranch/udf/operator/AggregateOperatorFactory.class",
            "anabranch/shaded/flink/connector/kafka/sink/KafkaSink.class",
            "org/apache/kafka/clients/producer/KafkaProducer.class");
  }

  /** Flink takes these packages from its {@code lib/}, if any connector is there. */
  @Test
  void jobRefersOnlyToTheRelocatedConnector() throws IOException {
    Pattern original =
        Pattern.compile(
            "org[./]apache[./]flink[./](connector|streaming[./]connectors)[./]kafka"
                + "|kafka/(FederationSources|ConsumedRecordDeserializer)");
    List<String> referring = new ArrayList<>();
    try (JarFile jar = new JarFile(Repository.ROOT.resolve(Repository.JOB_JAR).toFile())) {
      for (String name : classes.stream().filter(each -> each.startsWith("anabranch/")).toList()) {
        byte[] bytes = jar.getInputStream(jar.getEntry(name)).readAllBytes();
        if (refersTo(original, bytes)) {
          referring.add(name);
        }
      }
    }

    assertThat(referring)
        .containsExactlyInAnyOrder(
            "anabranch/job/kafka/FederationSources.class",
            "anabranch/job/kafka/ConsumedRecordDeserializer.class");
  }

  private static boolean refersTo(Pattern names, byte[] classFile) {
    return names.matcher(new String(classFile, StandardCharsets.ISO_8859_1)).find();
  }

  @Test
  void programsStillFindTheConnectorUnderItsOwnName() throws Exception {
    List<URL> urls = new ArrayList<>();
    urls.add(Repository.ROOT.resolve(Repository.JOB_JAR).toUri().toURL());
    try (Stream<Path> jars = Files.list(Path.of("target", "flink", "lib"))) {
      for (Path jar : jars.toList()) {
        urls.add(jar.toUri().toURL());
      }
    }
    Properties client = new Properties();
    client.setProperty("bootstrap.servers", "localhost:1");

    try (URLClassLoader loader =
        new URLClassLoader(urls.toArray(URL[]::new), ClassLoader.getPlatformClassLoader())) {
      Class<?> topics = loader.loadClass("anabranch.protocol.Topics");
      Class<?> type = loader.loadClass("anabranch.job.kafka.FederationSources");
      Object sources =
          type.getConstructor(topics, Properties.class)
              .newInstance(topics.getConstructor(String.class).newInstance("demo"), client);

      assertThat(type.getMethod("updates").invoke(sources).getClass().getName())
          .isEqualTo("org.apache.flink.connector.kafka.source.KafkaSource");
    }
  }

  @Test
  void hasNothingThatFlinkBrings() throws IOException {
    Set<String> flinks = new HashSet<>();
    try (Stream<Path> jars = Files.list(Path.of("target", "flink", "lib"))) {
      for (Path jar : jars.toList()) {
        // What Flink's class loader takes from the cluster in any case is its own and logging.
        if (jar.getFileName().toString().matches("(flink|slf4j|log4j)-.*")) {
          flinks.addAll(classesOf(jar));
        }
      }
    }
    assertThat(flinks).contains("org/apache/flink/runtime/jobmaster/JobMaster.class");

    flinks.retainAll(new HashSet<>(classes));
    assertThat(flinks).isEmpty();
  }

  @Test
  void hasNoNativeMathematics() {
    assertThat(classes)
        .noneMatch(name -> name.startsWith("org/nd4j/"))
        .noneMatch(name -> name.startsWith("org/bytedeco/"))
        .noneMatch(name -> name.startsWith("ai/djl/"));
  }

  @Test
  void pathOfEarlierReleasesHasTheSameJar() {
    assertThat(Repository.ROOT.resolve("job/target/job-0.1.0-SNAPSHOT-cluster.jar"))
        .hasSameBinaryContentAs(Repository.ROOT.resolve(Repository.JOB_JAR));
  }
}
