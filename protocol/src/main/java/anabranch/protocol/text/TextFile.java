// SPDX-License-Identifier: Apache-2.0
package anabranch.protocol.text;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;

/**
 * The bytes of a text file of bounded size. The text is UTF-8, or UTF-16 with a byte order mark, as
 * Windows PowerShell redirects output. {@code anabranch/_base/text_file.py} does the same.
 */
public final class TextFile {

  /** The limit of key files, secrets and other short files, in MiB. */
  public static final int SHORT_FILE_MIB = 4;

  private static final byte[] UTF_8_MARK = {(byte) 0xef, (byte) 0xbb, (byte) 0xbf};
  private static final byte[] UTF_16LE_MARK = {(byte) 0xff, (byte) 0xfe};
  private static final byte[] UTF_16BE_MARK = {(byte) 0xfe, (byte) 0xff};

  private final String name;
  private final byte[] bytes;

  private TextFile(String name, byte[] bytes) {
    this.name = name;
    this.bytes = bytes;
  }

  /** The file is too large or is not text. */
  public static final class RefusedException extends IOException {

    private final String problem;

    private RefusedException(String name, String problem) {
      super(name + " " + problem);
      this.problem = problem;
    }

    /** The message without the file's name. */
    public String problem() {
      return problem;
    }
  }

  /**
   * Reads a file or a pipe.
   *
   * @throws RefusedException if it is larger than the limit
   */
  public static TextFile read(Path file, int limitMib) throws IOException {
    try (InputStream in = Files.newInputStream(file)) {
      return read(in, file.toString(), limitMib);
    }
  }

  /**
   * Reads a stream, but never more than one byte past the limit.
   *
   * @throws RefusedException if it is larger than the limit
   */
  public static TextFile read(InputStream in, String name, int limitMib) throws IOException {
    byte[] bytes = in.readNBytes(limitMib << 20);
    if (in.read() >= 0) {
      throw new RefusedException(
          name,
          "is too large: the limit is %d MiB. Check that it is the right file".formatted(limitMib));
    }
    return new TextFile(name, bytes);
  }

  /**
   * The text without its byte order mark.
   *
   * @throws RefusedException if it has another encoding; the message names the line
   */
  public String text() throws RefusedException {
    ByteBuffer content = content();
    CharBuffer text = CharBuffer.allocate(content.remaining());
    if (charset().newDecoder().decode(content, text, true).isError()) {
      long line = 1 + text.flip().chars().filter(character -> character == '\n').count();
      throw new RefusedException(
          name, "is not UTF-8 text (line %d): save it as UTF-8".formatted(line));
    }
    return text.flip().toString();
  }

  /**
   * Like {@link #text}, but replaces invalid bytes. This suits formats whose values are ASCII and
   * whose comments may be in any code page.
   */
  public String lenientText() {
    int start = content().position();
    return new String(bytes, start, bytes.length - start, charset());
  }

  private Charset charset() {
    if (startsWith(UTF_16LE_MARK)) {
      return StandardCharsets.UTF_16LE;
    }
    return startsWith(UTF_16BE_MARK) ? StandardCharsets.UTF_16BE : StandardCharsets.UTF_8;
  }

  private ByteBuffer content() {
    ByteBuffer content = ByteBuffer.wrap(bytes);
    if (startsWith(UTF_8_MARK)) {
      return content.position(UTF_8_MARK.length);
    }
    return content.position(charset() == StandardCharsets.UTF_8 ? 0 : UTF_16LE_MARK.length);
  }

  private boolean startsWith(byte[] mark) {
    return bytes.length >= mark.length
        && Arrays.equals(bytes, 0, mark.length, mark, 0, mark.length);
  }
}
