// SPDX-License-Identifier: Apache-2.0
package anabranch.testbed;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/**
 * A virtual environment in the user's cache folder, with packages that pip installs when they are
 * first asked for, and that are found there later.
 *
 * @param folder of the environment
 */
public record PythonEnvironment(Path folder) {

  /** What Anabranch's Python package requires. */
  private static final List<String> DEPENDENCIES =
      List.of(
          "confluent-kafka",
          "cryptography",
          "fastavro",
          "filelock",
          "numpy",
          "packaging",
          "pyyaml",
          "safetensors",
          "scipy");

  private static final String IS_FIT =
      "import ensurepip, sys, venv; sys.exit(sys.version_info < (3, 15))";

  /**
   * An environment for one package.
   *
   * @param requirement package and version as pip takes it, such as {@code flwr==1.42.0}
   * @param out where an installation is told, which takes a minute
   * @throws IOException that says what to do, if there is no fit Python or pip cannot install it
   */
  public static PythonEnvironment with(String requirement, PrintStream out)
      throws IOException, InterruptedException {
    return with(requirement, List.of(requirement), out);
  }

  /**
   * An environment for several packages.
   *
   * @param name of its folder, another for other requirements
   * @param requirements packages and versions as pip takes them
   * @param out as above
   * @throws IOException as above
   */
  public static PythonEnvironment with(String name, List<String> requirements, PrintStream out)
      throws IOException, InterruptedException {
    return create("python3", name, requirements, out);
  }

  /** An environment for one package that needs another Python, such as {@code python3.14}. */
  public static PythonEnvironment on(String python, String requirement, PrintStream out)
      throws IOException, InterruptedException {
    return create(python, python + "-" + requirement, List.of(requirement), out);
  }

  /**
   * An environment with the pinned dependencies of Anabranch's Python package.
   *
   * @param project the folder with {@code constraints.txt}
   */
  public static PythonEnvironment forPackage(Path project, PrintStream out)
      throws IOException, InterruptedException {
    Path pinned = project.resolve("constraints.txt");
    if (!Files.exists(pinned)) {
      throw new IOException(
          "%s is not the Python package: run this in the repository's root".formatted(project));
    }
    return with(
        "links-%08x".formatted(Files.readString(pinned).hashCode()),
        Stream.concat(Stream.of("--constraint=" + pinned), DEPENDENCIES.stream()).toList(),
        out);
  }

  private static synchronized PythonEnvironment create(
      String python, String name, List<String> requirements, PrintStream out)
      throws IOException, InterruptedException {
    PythonEnvironment environment =
        new PythonEnvironment(caches().resolve("anabranch").resolve("peers").resolve(name));
    Path installed = environment.folder.resolve("installed");
    if (Files.exists(installed)) {
      return environment;
    }
    // Two processes that install at once would clear each other's files.
    Path lock = Files.createDirectories(environment.folder.getParent()).resolve(name + ".lock");
    try (FileChannel channel =
        FileChannel.open(lock, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
      channel.lock();
      if (!Files.exists(installed)) {
        install(python, environment, requirements, out);
        Files.createFile(installed);
      }
    }
    return environment;
  }

  private static void install(
      String python, PythonEnvironment environment, List<String> requirements, PrintStream out)
      throws IOException, InterruptedException {
    requirePython();
    out.printf("installing %s into %s%n", String.join(", ", requirements), environment.folder);
    run(List.of(python, "-m", "venv", "--clear", environment.folder.toString()));
    List<String> install = new ArrayList<>();
    install.add(environment.program("python").toString());
    install.addAll(List.of("-m", "pip", "install", "--quiet", "--disable-pip-version-check"));
    install.add("--only-binary=:all:");
    install.addAll(requirements);
    run(install);
  }

  /** A program that the package brought, or Python itself. */
  public Path program(String name) {
    return folder.resolve("bin").resolve(name);
  }

  private static Path caches() {
    String xdg = System.getenv("XDG_CACHE_HOME");
    return xdg == null || xdg.isEmpty()
        ? Path.of(System.getProperty("user.home"), ".cache")
        : Path.of(xdg);
  }

  private static void requirePython() throws IOException, InterruptedException {
    try {
      run(List.of("python3", "-c", IS_FIT));
    } catch (IOException e) {
      throw new IOException(
          "python3 3.15 or later, with venv, must be on the PATH (Debian has it in"
              + " python3-venv)",
          e);
    }
  }

  private static String run(List<String> command) throws IOException, InterruptedException {
    Path said = Files.createTempFile("anabranch-python", ".log");
    try {
      Process process =
          new ProcessBuilder(command)
              .redirectErrorStream(true)
              .redirectOutput(said.toFile())
              .start();
      if (process.waitFor() != 0) {
        throw new IOException(
            "'%s' failed: %s".formatted(String.join(" ", command), Files.readString(said).strip()));
      }
      return Files.readString(said);
    } finally {
      Files.delete(said);
    }
  }
}
