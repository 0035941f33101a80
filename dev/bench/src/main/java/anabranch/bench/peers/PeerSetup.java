// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.peers;

import anabranch.bench.testbed.ClusterSettings;
import anabranch.bench.testbed.LinkEmulator;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.List;

/**
 * How the systems run.
 *
 * @param cluster that Anabranch's job runs on, at the parallelism of its slots
 * @param stateBackend of that job, {@code hashmap} or {@code rocksdb}
 * @param configuration of its federation, each of the form {@code key=value}
 * @param link between each site and its server
 * @param project the folder of Anabranch's Python package
 * @param torch an interpreter with PyTorch, for FLARE's quantization filters
 */
public record PeerSetup(
    ClusterSettings cluster,
    String stateBackend,
    List<String> configuration,
    LinkEmulator.Conditions link,
    Path project,
    String torch) {

  public PeerSetup {
    configuration = List.copyOf(configuration);
  }

  /** The Python package of the checkout that the launcher belongs to. */
  public static Path defaultProject() {
    return Path.of(System.getProperty("anabranch.home", "."), "python");
  }

  PythonPeer withPythonSites(PeerName name, PrintStream out) {
    return switch (name) {
      case ANABRANCH ->
          throw new IllegalArgumentException(
              "the Java clients do not train: use --systems anabranch-python with --accuracy");
      case ANABRANCH_PYTHON ->
          new AnabranchPythonPeer(cluster, stateBackend, configuration, project, out);
      case FLARE, FLARE_TUNED -> new FlarePeer(name == PeerName.FLARE_TUNED, torch, out);
      case FLOWER, FLOWER_TUNED -> new FlowerPeer(name == PeerName.FLOWER_TUNED, torch, out);
    };
  }
}
