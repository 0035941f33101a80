// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message.type;

import static org.assertj.core.api.Assertions.assertThat;

import anabranch.udf.message.Layout;
import anabranch.udf.message.Order;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.flink.core.memory.DataInputDeserializer;
import org.junit.jupiter.api.Test;

/** An order that waited in a checkpoint still asks for its lossless delta. */
class StoredPublishOrderTest {

  @Test
  void storedOrderKeepsAllFields() throws IOException {
    Path fixture = Path.of("src/test/resources/releases/a91539ea/publish-order.bin");

    Order order =
        Layout.of(Order.class).read(new DataInputDeserializer(Files.readAllBytes(fixture)));

    assertThat(order).isEqualTo(new Order.Publish(1, 2, 3, 5, 4, true, 99, null, true, true));
  }
}
