// SPDX-License-Identifier: Apache-2.0
package anabranch.server.runs.store;

import anabranch.protocol.Internal;
import anabranch.protocol.signature.SecretFile;
import com.fasterxml.jackson.core.JacksonException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** The JSON objects that runs store and exchange. Each has a format number. */
@Internal
public final class Documents {
  private static final int FORMAT = 1;

  public static final ObjectMapper JSON =
      JsonMapper.builder()
          .disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
          .enable(SerializationFeature.ORDER_MAP_ENTRIES_BY_KEYS)
          .build();

  private Documents() {}

  public static String encode(Object value) {
    ObjectNode fields = JSON.valueToTree(value);
    return JSON.createObjectNode().put("format", FORMAT).setAll(fields).toString();
  }

  /**
   * @param source what messages call the bytes
   * @throws IOException if they are damaged or have a later format
   */
  public static <T> T decode(Object source, byte[] bytes, Class<T> type) throws IOException {
    try {
      JsonNode content = JSON.readTree(bytes == null ? new byte[0] : bytes);
      int format = content.path("format").asInt();
      if (format > FORMAT) {
        throw new IOException(source + " was written by a newer release: use that release");
      }
      if (format < 1) {
        throw new IOException(source + " is damaged: it has no format number");
      }
      return JSON.treeToValue(content, type);
    } catch (JacksonException e) {
      throw new IOException(source + " is damaged: " + e.getOriginalMessage(), e);
    }
  }

  public static <T> T read(Path file, Class<T> type) throws IOException {
    return decode(file, Files.readAllBytes(file), type);
  }

  /** A crash leaves the old content or the new. */
  public static void write(Path file, Object value) throws IOException {
    SecretFile.replace(file, encode(value) + "\n");
  }
}
