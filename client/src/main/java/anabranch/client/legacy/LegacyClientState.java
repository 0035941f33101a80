// SPDX-License-Identifier: Apache-2.0
package anabranch.client.legacy;

import com.fasterxml.jackson.core.JacksonException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * The {@code state.json} of a Java client of release 7e029bc, formats 1 and 2.
 *
 * @param answered id of the plan that was answered last, or null
 * @param pending the update without a receipt, or null
 * @param residuals of error feedback; null in format 1
 */
record LegacyClientState(
    int format,
    String federation,
    String clientId,
    long session,
    Long answered,
    Pending pending,
    Residuals residuals) {
  static final String FILE = "state.json";

  private static final ObjectMapper JSON =
      new ObjectMapper().disable(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES);

  /**
   * An update that was sent.
   *
   * @param residuals that apply if it was aggregated; null in format 1
   */
  record Pending(long planId, long round, long sequence, Residuals residuals) {}

  /**
   * Residuals of some blocks.
   *
   * @param model SHA-256 of the manifest record, hexadecimal
   */
  record Residuals(String model, List<Residual> blocks) {}

  /** A file of little-endian float32 values. */
  record Residual(int block, long version, String file, int length, long crc32c) {}

  /** Later releases began again at format 0, and always write {@code vectors}. */
  private static boolean matches(JsonNode state) {
    int format = state.path("format").asInt();
    return (format == 1 || format == 2) && !state.has("vectors");
  }

  static LegacyClientState read(Path directory) throws IOException {
    Path file = directory.resolve(FILE);
    try {
      JsonNode tree = JSON.readTree(Files.readAllBytes(file));
      if (!matches(tree)) {
        throw new IOException(
            "%s is not a client state of the preview release (7e029bc): later states need no migration"
                .formatted(file));
      }
      LegacyClientState state = JSON.treeToValue(tree, LegacyClientState.class);
      if (state.session == 0 || state.federation == null || state.clientId == null) {
        throw damaged(file, "the session, federation or client id is missing");
      }
      return state;
    } catch (JacksonException e) {
      throw damaged(file, e.getOriginalMessage());
    }
  }

  static IOException damaged(Path file, String reason) {
    return new IOException(
        ("%s is damaged (%s): restore it from a backup, or start the client with an empty state"
                + " directory, which loses its residuals")
            .formatted(file, reason));
  }
}
