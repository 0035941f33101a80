// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import anabranch.udf.choice.Choices;
import java.io.DataInput;
import java.io.DataOutput;
import java.io.IOException;

/**
 * Stores a method as the configuration writes it. A plug-in is followed by one line each for its
 * name, class and jar, so that a restore without the jar can name them.
 */
final class StoredChoice {

  private StoredChoice() {}

  static <T> void write(Choices<T> kind, T method, DataOutput out) throws IOException {
    String text = kind.format(method);
    out.writeUTF(
        PluginOrigin.of(method.getClass())
            .map(from -> String.join("\n", text, from.name(), from.className(), from.jar()))
            .orElse(text));
  }

  static <T> T read(Choices<T> kind, DataInput in) throws IOException {
    String[] lines = in.readUTF().split("\n", 4);
    try {
      return kind.parse(lines[0]);
    } catch (IllegalArgumentException | IllegalStateException e) {
      if (lines.length < 4) {
        throw new NewerStateException("it uses the unknown method " + lines[0]);
      }
      throw new MissingPluginException(
          new PluginOrigin(lines[1], lines[2], lines[3]), e.getMessage());
    }
  }
}
