// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.testbed;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.link.Bandwidth;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import org.junit.jupiter.api.Test;

class NarrowLineTest {

  private static final int BYTES = 100_000;

  /** On which these bytes take half a second. */
  private static final Bandwidth BANDWIDTH = Bandwidth.parse("1.6mbit");

  @Test
  void bytesTakeTheirTimeInBothDirections() throws IOException {
    try (ServerSocket server = new ServerSocket(0, 1, InetAddress.getLoopbackAddress());
        NarrowLine line = NarrowLine.to(server.getLocalPort(), BANDWIDTH);
        Socket near = new Socket(InetAddress.getLoopbackAddress(), line.port());
        Socket far = server.accept()) {
      assertThat(secondsOf(near, far)).isGreaterThan(0.45);
      assertThat(secondsOf(far, near)).isGreaterThan(0.45);
    }
  }

  private static double secondsOf(Socket from, Socket to) throws IOException {
    long begun = System.nanoTime();
    from.getOutputStream().write(new byte[BYTES]);
    assertThat(to.getInputStream().readNBytes(BYTES)).hasSize(BYTES);
    return (System.nanoTime() - begun) / 1e9;
  }
}
