// SPDX-License-Identifier: Apache-2.0
package anabranch.kafka.broker;

import anabranch.protocol.storage.Directories;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.Field;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import kafka.server.BrokerServer;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.utils.OperatingSystem;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.metadata.bootstrap.BootstrapDirectory;
import org.apache.kafka.metadata.properties.MetaPropertiesEnsemble;
import org.apache.kafka.metadata.storage.Formatter;
import scala.Option;

/**
 * A Kafka broker in this JVM: the real one, in KRaft mode, with one node and transactions. It
 * listens on localhost only and creates no topics by itself.
 *
 * <p>Kafka ends the JVM when it finds its data directory damaged or deleted: do not touch the
 * directory of a running broker.
 */
public final class LocalBroker implements AutoCloseable {

  private static final long LEAVE_SECONDS = 15;

  /** Only ends a hang. Kafka syncs every partition, which is slow on a busy disk. */
  private static final long SHUTDOWN_MINUTES = 5;

  private static LocalBroker shared;

  private final KafkaRaftServer server;
  private final int port;
  private final DataDirectory directory;
  private final DirectoryLock lock;
  private boolean closed;

  /** Null without logins for invitations. */
  private SiteRequests sites;

  /** Null without logins. */
  private JobListener jobs;

  private LocalBroker(
      KafkaRaftServer server, int port, DataDirectory directory, DirectoryLock lock) {
    this.server = server;
    this.port = port;
    this.directory = directory;
    this.lock = lock;
  }

  /** Starts a broker on a free port whose data vanish when it is closed. */
  public static LocalBroker start() {
    return start(LocalBrokerSettings.temporary());
  }

  /**
   * One broker for all that asks in this JVM. It is started when first asked for and ends with the
   * JVM; do not close it.
   */
  public static synchronized LocalBroker shared() {
    if (shared == null) {
      shared = start();
      Runtime.getRuntime().addShutdownHook(new Thread(shared::close, "close-shared-broker"));
    }
    return shared;
  }

  /**
   * Starts a broker and returns when it accepts clients, which takes a few seconds.
   *
   * @throws BrokerStartException when the port is taken, when another broker uses the directory, or
   *     when Kafka refuses to start
   */
  public static LocalBroker start(LocalBrokerSettings settings) {
    if (OperatingSystem.IS_WINDOWS) {
      throw new BrokerStartException(
          "the server does not run on native Windows, where Kafka cannot delete its open files:"
              + " use WSL. See docs/installation.md");
    }
    int port = settings.port() == 0 ? FreePort.find() : settings.port();
    FreePort.require(port);
    DataDirectory directory = DataDirectory.open(settings);
    DirectoryLock lock = DirectoryLock.acquire(directory.path());
    KafkaRaftServer server = null;
    try {
      format(directory);
      Properties properties = BrokerProperties.of(port, FreePort.find(), directory.path());
      if (!directory.temporary()) {
        // Kafka leaves durability to the other replicas, and this broker has none.
        properties.put("log.flush.interval.messages", "1");
        Directories.syncParents(directory.path());
      }
      properties.putAll(settings.properties());
      properties.putAll(BrokerProperties.overrides(System.getProperties()));
      boolean hasLogins = properties.containsKey(SiteRequests.LOGIN_SETTING);
      JobListener jobs = hasLogins ? JobListener.addTo(properties) : null;
      server =
          new KafkaRaftServer(KafkaConfig.fromProps(properties, /* doLog= */ false), Time.SYSTEM);
      server.startup();
      LocalBroker broker = new LocalBroker(server, port, directory, lock);
      broker.jobs = jobs;
      if (hasLogins) {
        broker.sites = SiteRequests.install(broker.broker(), directory.path());
      }
      return broker;
    } catch (Exception e) {
      if (server != null) {
        server.shutdown();
      }
      lock.close();
      directory.deleteIfTemporary();
      throw new BrokerStartException(
          "the broker on localhost:%d with data in %s did not start: %s"
              .formatted(port, directory.path(), e.getMessage()),
          e);
    }
  }

  /**
   * @throws BrokerStartException if a running broker uses this data directory
   */
  public static void requireUnused(Path directory) {
    DirectoryLock.acquire(directory).close();
  }

  /** What clients connect to, {@code localhost:port}. */
  public String bootstrapServers() {
    return "localhost:" + port;
  }

  /** The listener for jobs in this process, if the others require TLS. */
  public Optional<JobListener> jobListener() {
    return Optional.ofNullable(jobs);
  }

  KafkaRaftServer server() {
    return server;
  }

  BrokerServer broker() {
    try {
      Field field = KafkaRaftServer.class.getDeclaredField("broker");
      field.setAccessible(true);
      return (BrokerServer) ((Option<?>) field.get(server)).get();
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException("this Kafka release differs from the one of the build", e);
    }
  }

  /** The port on localhost. */
  public int port() {
    return port;
  }

  /** Where topics and metadata lie. */
  public Path directory() {
    return directory.path();
  }

  /** Stops the broker cleanly. A temporary directory is deleted. */
  @Override
  public void close() {
    if (closed) {
      return;
    }
    closed = true;
    if (sites != null) {
      sites.close();
    }
    // A broker that has lost its session would wait minutes for its controller's permission.
    broker()
        .lifecycleManager()
        .controlledShutdownFuture()
        .completeOnTimeout(null, LEAVE_SECONDS, TimeUnit.SECONDS);
    // An interrupt would abandon Kafka's shutdown, so it has its own thread, and join ignores one.
    boolean hasEnded =
        CompletableFuture.supplyAsync(
                this::shutDown, Thread.ofPlatform().daemon().name("local-broker-shutdown")::start)
            .completeOnTimeout(false, SHUTDOWN_MINUTES, TimeUnit.MINUTES)
            .join();
    if (hasEnded) {
      lock.close();
      directory.deleteIfTemporary();
    }
  }

  private boolean shutDown() {
    server.shutdown();
    server.awaitShutdown();
    return true;
  }

  /** Gives a new directory its cluster id; leaves one that has it as it is. */
  private static void format(DataDirectory data) throws Exception {
    Path directory = data.path();
    Path identity = directory.resolve(MetaPropertiesEnsemble.META_PROPERTIES_NAME);
    Path bootstrap = directory.resolve(BootstrapDirectory.BINARY_BOOTSTRAP_FILENAME);
    try (Stream<Path> entries = Files.list(directory)) {
      // What a power loss leaves of a first start that had not written any log yet.
      boolean torn =
          Files.exists(bootstrap)
              && Files.size(bootstrap) == 0
              && entries.allMatch(Files::isRegularFile);
      // An identity that cannot be examined is kept, and Kafka reports the error.
      if (!Files.notExists(identity) && !torn) {
        return;
      }
    }
    Files.deleteIfExists(identity);
    new Formatter()
        .setClusterId(Uuid.randomUuid().toString())
        .setNodeId(BrokerProperties.NODE_ID)
        .addDirectory(directory.toString())
        .setMetadataLogDirectory(directory.toString())
        .setControllerListenerName(BrokerProperties.CONTROLLER_LISTENER)
        .setPrintStream(
            new PrintStream(OutputStream.nullOutputStream(), false, StandardCharsets.UTF_8))
        .run();
    if (!data.temporary()) {
      // Kafka does not sync the bootstrap file, and cannot start without it.
      Directories.syncFile(bootstrap);
    }
  }
}
