// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.job.config.References;
import anabranch.job.config.Secrets;
import anabranch.protocol.Internal;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.reflect.InvocationTargetException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import java.util.zip.ZipOutputStream;
import org.apache.flink.util.ExceptionUtils;

/**
 * Runs a main class with arguments from a file. Flink may log and display a job's own arguments and
 * configuration, but it never serves an uploaded file. That file is a jar, since Flink takes no
 * others.
 */
@Internal
public final class UploadedArguments {

  private static final String ENTRY = "anabranch-arguments.properties";
  private static final String MAIN_CLASS = "class";
  private static final int MAX_CAUSES = 50;

  /** A Kafka client property of the job, or of the probe of {@code doctor}. */
  private static final Pattern PROPERTY =
      Pattern.compile("(?s)--(set=kafka\\.properties\\.|kafka=)([^=]+)=(.*)");

  private UploadedArguments() {}

  /** Returns the file's content. */
  public static byte[] pack(String mainClass, List<String> arguments) throws IOException {
    Properties content = new Properties();
    content.setProperty(MAIN_CLASS, mainClass);
    for (int i = 0; i < arguments.size(); i++) {
      content.setProperty(Integer.toString(i), arguments.get(i));
    }
    ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    try (ZipOutputStream jar = new ZipOutputStream(bytes)) {
      jar.putNextEntry(new ZipEntry(ENTRY));
      content.store(jar, null);
    }
    return bytes.toByteArray();
  }

  /** The secrets that these arguments hold. */
  public static Secrets secretsOf(List<String> arguments) {
    Map<String, String> properties = new HashMap<>();
    for (String argument : arguments) {
      Matcher found = PROPERTY.matcher(argument);
      if (found.matches()) {
        properties.put(found.group(2), References.resolve(found.group(3), problem -> {}));
      }
    }
    return new Secrets(properties);
  }

  /** The only argument is the file's path on the JobManager. */
  public static void main(String[] args) throws Exception {
    Properties content = take(Path.of(args[0]));
    List<String> arguments = new ArrayList<>();
    while (content.containsKey(Integer.toString(arguments.size()))) {
      arguments.add(content.getProperty(Integer.toString(arguments.size())));
    }
    try {
      Class.forName(content.getProperty(MAIN_CLASS))
          .getMethod("main", String[].class)
          .invoke(null, (Object) arguments.toArray(String[]::new));
    } catch (InvocationTargetException e) {
      // Flink logs this exception, and returns it to whoever has submitted the job.
      Secrets secrets = secretsOf(arguments);
      String trace = ExceptionUtils.stringifyException(e.getCause());
      ExceptionUtils.rethrowException(
          secrets.hideIn(trace).equals(trace) ? e.getCause() : copy(e.getCause(), secrets, 0));
    }
  }

  /** Empties the file, because the submitter may be killed before it can delete it. */
  private static Properties take(Path file) throws IOException {
    Properties content = new Properties();
    try (ZipFile jar = new ZipFile(file.toFile())) {
      if (jar.getEntry(ENTRY) == null) {
        throw new SubmissionException(file + " has no arguments for a job");
      }
      content.load(jar.getInputStream(jar.getEntry(ENTRY)));
    }
    Files.write(file, new byte[0]);
    return content;
  }

  private static Exception copy(Throwable original, Secrets secrets, int depth) {
    Throwable cause = depth < MAX_CAUSES ? original.getCause() : null;
    Exception copy =
        new Exception(
            secrets.hideIn(original.toString()),
            cause == null ? null : copy(cause, secrets, depth + 1));
    copy.setStackTrace(original.getStackTrace());
    return copy;
  }
}
