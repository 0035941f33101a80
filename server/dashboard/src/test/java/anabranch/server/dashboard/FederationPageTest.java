// SPDX-License-Identifier: Apache-2.0
package anabranch.server.dashboard;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.client.topic.KafkaConnection;
import anabranch.protocol.Topics;
import com.sun.net.httpserver.HttpExchange;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.URI;
import org.junit.jupiter.api.Test;

class FederationPageTest {

  /** A submitted run may name the server's plug-ins, which are in the context class loader. */
  @Test
  void requestsSeeTheClassLoaderOfTheThreadThatOpenedThePage() throws Exception {
    ClassLoader original = Thread.currentThread().getContextClassLoader();
    Thread.currentThread().setContextClassLoader(new ClassLoader("plug-ins", original) {});
    try (ServerSocket silentBroker = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        Dashboard page =
            new Dashboard(
                new KafkaConnection("localhost:" + silentBroker.getLocalPort()),
                new Topics("plugins"),
                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0))) {
      page.showRuns(
          new StoredRunSource(null) {
            @Override
            public Answer answer(String route, HttpExchange request, String who) {
              return new Answer(200, Thread.currentThread().getContextClassLoader().getName());
            }
          });

      try (InputStream body =
          URI.create(page.address()).resolve("/runs/list").toURL().openStream()) {
        assertThat(body).hasContent("plug-ins");
      }
    } finally {
      Thread.currentThread().setContextClassLoader(original);
    }
  }
}
