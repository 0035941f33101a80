// SPDX-License-Identifier: Apache-2.0
package anabranch.cluster;

import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.shaded.zookeeper3.org.apache.zookeeper.server.ServerCnxnFactory;
import org.apache.flink.shaded.zookeeper3.org.apache.zookeeper.server.ZooKeeperServer;

/** A ZooKeeper in this JVM: what a cluster remembers when its JobManager has died. */
final class LocalZooKeeper implements AutoCloseable {

  /** That of ZooKeeper's own configuration; sessions may have 2 to 20 of them. */
  private static final int TICK_MILLIS = 2_000;

  private static final int CONNECTIONS = 100;

  private final ServerCnxnFactory server;

  private LocalZooKeeper(ServerCnxnFactory server) {
    this.server = server;
  }

  /**
   * Starts one.
   *
   * @param directory of what it keeps
   */
  static LocalZooKeeper start(Path directory) throws Exception {
    Files.createDirectories(directory);
    ServerCnxnFactory server =
        ServerCnxnFactory.createFactory(new InetSocketAddress("localhost", 0), CONNECTIONS);
    server.startup(new ZooKeeperServer(directory.toFile(), directory.toFile(), TICK_MILLIS));
    return new LocalZooKeeper(server);
  }

  /** Where it answers. */
  String address() {
    return "localhost:" + server.getLocalPort();
  }

  @Override
  public void close() {
    server.shutdown();
  }
}
