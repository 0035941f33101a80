// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.protocol.signature.ClientKey;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code anabranch clients key}. */
@Command(
    name = "key",
    description = {
      "Generate a site's signing key and print the public key.",
      "Run this on the site's machine and send only the public key to the operator."
          + " Anyone with the key file can act as the site."
    })
final class ClientsKeyCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;

  @Option(
      names = "--out",
      paramLabel = "FILE",
      required = true,
      description = "New key file (PKCS#8 PEM), readable only by its owner.")
  private Path file;

  @Override
  public Integer call() throws IOException {
    ClientKey key = ClientKey.generate();
    try {
      key.write(file);
    } catch (FileAlreadyExistsException e) {
      throw new ParameterException(
          spec.commandLine(), file + " already exists, and keys are never overwritten", e);
    }
    spec.commandLine().getOut().println(key);
    return 0;
  }
}
