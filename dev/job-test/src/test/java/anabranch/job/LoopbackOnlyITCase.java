// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.local.LocalFederation;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Role;
import anabranch.protocol.model.Segmenter;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** The embedded broker and Flink cluster have no TLS or login, so no other host may reach them. */
@EnabledOnOs(OS.LINUX)
class LoopbackOnlyITCase {

  private static final String LISTENING = "0A";

  @Test
  void everyListenerIsOnLoopback() throws Exception {
    Set<InetSocketAddress> before = listeners();
    ModelManifest manifest =
        Segmenter.manifest(
            "custom",
            Map.of(),
            4,
            List.of(
                new Segmenter.BlockShape(
                    "block", List.of(new Segmenter.TensorShape("w", List.of(3), Role.PARAMETER)))));
    try (LocalFederation federation =
        LocalFederation.of("federation=loopback", "model.ring=4")
            .model(ring -> manifest, List.of(new float[3]))
            .start()) {
      Set<InetSocketAddress> opened = listeners();
      opened.removeAll(before);

      assertThat(opened)
          .extracting(InetSocketAddress::getPort)
          .contains(federation.webUi().getPort());
      assertThat(opened)
          .as("broker, controller, REST and BLOB server")
          .hasSizeGreaterThanOrEqualTo(4)
          .allMatch(listener -> listener.getAddress().isLoopbackAddress(), "on loopback");
    }
  }

  /** The TCP listeners of this process. */
  private static Set<InetSocketAddress> listeners() throws IOException {
    Set<String> own = ownFiles();
    Set<InetSocketAddress> listeners = new HashSet<>();
    for (String table : List.of("tcp", "tcp6")) {
      Path file = Path.of("/proc/self/net", table);
      for (String line : Files.exists(file) ? Files.readAllLines(file) : List.<String>of()) {
        String[] columns = line.strip().split("\\s+");
        if (columns[3].equals(LISTENING) && own.contains("socket:[" + columns[9] + "]")) {
          listeners.add(address(columns[1]));
        }
      }
    }
    return listeners;
  }

  private static Set<String> ownFiles() throws IOException {
    Set<String> targets = new HashSet<>();
    try (Stream<Path> descriptors = Files.list(Path.of("/proc/self/fd"))) {
      for (Path descriptor : descriptors.toList()) {
        try {
          targets.add(Files.readSymbolicLink(descriptor).toString());
        } catch (NoSuchFileException closedMeanwhile) {
          // A listener stays open, so this was something else.
        }
      }
    }
    return targets;
  }

  /** Linux prints an address as hexadecimal 32-bit words in the machine's byte order. */
  private static InetSocketAddress address(String text) throws IOException {
    String[] parts = text.split(":");
    ByteBuffer bytes = ByteBuffer.allocate(parts[0].length() / 2).order(ByteOrder.nativeOrder());
    for (int i = 0; i < parts[0].length(); i += 8) {
      bytes.putInt(Integer.parseUnsignedInt(parts[0], i, i + 8, 16));
    }
    return new InetSocketAddress(
        InetAddress.getByAddress(bytes.array()), Integer.parseInt(parts[1], 16));
  }
}
