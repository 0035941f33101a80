// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.util.Properties;
import picocli.CommandLine.IVersionProvider;

/** The release number and the commit that the build wrote into the jar. */
public final class ImplementationVersion implements IVersionProvider {

  private static final int COMMIT_DIGITS = 8;

  private static Properties build() {
    Properties build = new Properties();
    try (InputStream file = ImplementationVersion.class.getResourceAsStream("version.properties")) {
      if (file != null) {
        build.load(file);
      }
    } catch (IOException e) {
      throw new UncheckedIOException("the version cannot be read from the jar", e);
    }
    return build;
  }

  static String release() {
    return build().getProperty("release", "unknown");
  }

  @Override
  public String[] getVersion() {
    Properties build = build();
    // The launcher passes the commit, because it rebuilds only when the Java sources change.
    String commit = System.getProperty("anabranch.commit", build.getProperty("commit", ""));
    return new String[] {
      "anabranch %s (commit %s)"
          .formatted(
              release(),
              commit.matches("\\p{XDigit}{8,}") ? commit.substring(0, COMMIT_DIGITS) : "unknown"),
      "Java " + Runtime.version()
    };
  }
}
