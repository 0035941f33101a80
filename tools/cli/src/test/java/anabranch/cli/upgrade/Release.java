// SPDX-License-Identifier: Apache-2.0
package anabranch.cli.upgrade;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/**
 * The jars and Python sources of one release, and the commands that run them.
 *
 * @param checkout the root of its source tree
 */
record Release(Path checkout, String classPath, String python) {

  private static final Path ROOT = Path.of("../..").toAbsolutePath().normalize();
  private static final Path BUILDS = Path.of("target/releases").toAbsolutePath();

  /** The code under test. The property {@code release.python} names an existing interpreter. */
  static Release current() throws Exception {
    String python = System.getProperty("release.python");
    return new Release(
        ROOT, System.getProperty("java.class.path"), python == null ? installPython() : python);
  }

  /** Builds a commit from the git history, unless {@code release.<commit>} names a checkout. */
  static Release of(String commit, String python) throws Exception {
    String given = System.getProperty("release." + commit);
    Path checkout = given == null ? BUILDS.resolve(commit) : Path.of(given).toAbsolutePath();
    if (given == null && !Files.exists(checkout.resolve("target/launcher/current"))) {
      Files.createDirectories(checkout);
      String archive = checkout + ".tar";
      run("git", "-C", ROOT.toString(), "archive", "--output=" + archive, commit);
      run("tar", "-xf", archive, "-C", checkout.toString());
    }
    // The launcher builds whatever is missing. That of an old release refuses Java 25.
    String jdk = "/usr/lib/jvm/java-17-openjdk-" + System.getProperty("os.arch");
    run(
        "env",
        "JAVA_HOME=" + System.getProperty("release.java.home", jdk),
        checkout.resolve("anabranch").toString(),
        "--help");
    Path builds = checkout.resolve("target/launcher");
    Path build = builds.resolve(Files.readString(builds.resolve("current")));
    return new Release(checkout, Files.readString(build.resolve("classpath")), python);
  }

  /** Installs the package for its dependencies; PYTHONPATH then selects the release. */
  private static String installPython() throws Exception {
    String python = BUILDS.resolve("venv/bin/python").toString();
    run("python3", "-m", "venv", BUILDS.resolve("venv").toString());
    run(
        python,
        "-m",
        "pip",
        "install",
        "--constraint=" + ROOT.resolve("python/constraints.txt"),
        ROOT.resolve("python").toString());
    return python;
  }

  ProcessBuilder anabranch(List<String> arguments) {
    return java(classPath, "anabranch.cli.Anabranch", arguments);
  }

  ProcessBuilder javaSite(List<String> arguments) {
    String tests = Path.of("target/test-classes").toAbsolutePath().toString();
    return java(classPath + File.pathSeparator + tests, JavaSite.class.getName(), arguments);
  }

  ProcessBuilder pythonSite(String action, List<String> arguments) {
    String script = ROOT.resolve("python/tests/upgraded_site.py").toString();
    List<String> command = new ArrayList<>(List.of(python, "-B", script, action));
    command.addAll(arguments);
    ProcessBuilder builder = new ProcessBuilder(command);
    builder.environment().put("PYTHONPATH", pythonSources().toString());
    return builder;
  }

  Path pythonSources() {
    return checkout.resolve("python/src");
  }

  private static ProcessBuilder java(String classPath, String main, List<String> arguments) {
    List<String> command = new ArrayList<>();
    command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
    ManagementFactory.getRuntimeMXBean().getInputArguments().stream()
        .filter(argument -> argument.startsWith("--add-opens"))
        .forEach(command::add);
    command.addAll(List.of("-Xmx2g", "-XX:TieredStopAtLevel=1", "-cp", classPath, main));
    command.addAll(arguments);
    return new ProcessBuilder(command);
  }

  private static void run(String... command) throws IOException, InterruptedException {
    Files.createDirectories(BUILDS);
    run(new ProcessBuilder(command), BUILDS.resolve("build.log"));
  }

  /** Runs a command to its end, and fails with its output unless it succeeds. */
  static void run(ProcessBuilder command, Path log) throws IOException, InterruptedException {
    Process process = command.redirectErrorStream(true).redirectOutput(log.toFile()).start();
    try {
      int exitCode = process.waitFor();
      assertThat(exitCode).as("%s%n%s", command.command(), Files.readString(log)).isZero();
    } finally {
      process.destroyForcibly();
    }
  }
}
