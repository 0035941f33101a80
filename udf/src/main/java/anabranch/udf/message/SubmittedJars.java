// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.message;

import anabranch.udf.choice.Plugins;
import java.io.IOException;
import java.io.OutputStream;
import java.io.Serializable;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.DigestInputStream;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The paths under which plug-in jars were submitted. Flink names its copy of a jar after the SHA-1
 * of the content, which tells a user nothing.
 *
 * @param paths by that SHA-1 in hexadecimal
 */
public record SubmittedJars(Map<String, String> paths) implements Serializable {

  private static final Pattern COPY = Pattern.compile("blob_p-([0-9a-f]{40})-");

  /** Of all jobs in this process; the content identifies a jar across jobs. */
  private static final Map<String, String> KNOWN = new ConcurrentHashMap<>();

  /** The jars of {@code --plugin}. Call this where the job is submitted. */
  public static SubmittedJars current() {
    Map<String, String> paths = new HashMap<>();
    for (Path jar : Plugins.jars()) {
      try (DigestInputStream in =
          new DigestInputStream(Files.newInputStream(jar), MessageDigest.getInstance("SHA-1"))) {
        in.transferTo(OutputStream.nullOutputStream());
        paths.put(HexFormat.of().formatHex(in.getMessageDigest().digest()), jar.toString());
      } catch (IOException | NoSuchAlgorithmException e) {
        throw new IllegalStateException("cannot read the plug-in %s: %s".formatted(jar, e), e);
      }
    }
    return new SubmittedJars(paths);
  }

  /** Makes the paths known in the process of a task. */
  public void register() {
    KNOWN.putAll(paths);
  }

  /** The submitted path of one of Flink's copies; any other path is returned as it is. */
  static String original(String path) {
    Matcher copy = COPY.matcher(path);
    return copy.find() ? KNOWN.getOrDefault(copy.group(1), path) : path;
  }
}
