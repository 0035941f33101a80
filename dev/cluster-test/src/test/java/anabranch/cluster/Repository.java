// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** What the build has made and what users are given, where a user finds it. */
final class Repository {

  /** The folder in which the README's commands run. */
  static final Path ROOT =
      Path.of(System.getProperty("anabranch.root", "../..")).toAbsolutePath().normalize();

  /** The job's jar, relative to the root, as the README names it. */
  static final String JOB_JAR = "job/target/anabranch-job.jar";

  /** The federation of the README, relative to the root. */
  static final String FEDERATION = "deploy/federation.yaml";

  /** What users put into Flink's {@code lib/}. */
  static final Path ND4J = ROOT.resolve("deploy/target/nd4j");

  private static final Path CONNECTORS = ROOT.resolve("dev/cluster-test/target/connectors");

  /** The part of Flink's distribution that connectors build on. */
  static final Path CONNECTOR_BASE = CONNECTORS.resolve("flink-connector-base.jar");

  /** What clusters that also run SQL have in {@code lib/}. */
  static final List<Path> SQL_CONNECTOR =
      List.of(CONNECTORS.resolve("flink-sql-connector-kafka.jar"));

  /** An older connector, with an older Kafka client that is not relocated. */
  static final List<Path> OLDER_CONNECTOR =
      List.of(
          CONNECTORS.resolve("flink-connector-kafka.jar"), CONNECTORS.resolve("kafka-clients.jar"));

  private static final Path LAUNCHER = ROOT.resolve("tools/cli/target/launcher");

  /** Its class path has the operator commands, {@code client} and the built-in models. */
  private static final Path QUICKSTART = ROOT.resolve("tools/quickstart/target");

  private Repository() {}

  /** What {@code ./anabranch} executes once it has built: the launcher, without the build. */
  static List<String> launcher() {
    try {
      String jars = Files.readString(QUICKSTART.resolve("launcher/classpath")).strip();
      String cli =
          "%s/quickstart-%s.jar:".formatted(QUICKSTART, System.getProperty("anabranch.version"))
              + jars;
      return List.of(
          java(),
          // Processes that live for seconds do not win back what the second compiler takes.
          "-XX:TieredStopAtLevel=1",
          "@" + LAUNCHER.resolve("jvm.options"),
          "-cp",
          cli,
          "anabranch.cli.Anabranch");
    } catch (IOException e) {
      throw new UncheckedIOException(
          "build the launcher first: mvn package -pl tools/quickstart -am", e);
    }
  }

  /** The java of this JVM. */
  static String java() {
    return Path.of(System.getProperty("java.home"), "bin", "java").toString();
  }
}
