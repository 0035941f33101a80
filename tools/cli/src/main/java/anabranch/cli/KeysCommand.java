// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.protocol.privacy.Ciphers;
import anabranch.protocol.privacy.ExchangeKey;
import anabranch.protocol.privacy.ModelKey;
import anabranch.protocol.privacy.OpenerKey;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Supplier;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code anabranch keys}: none of its commands needs a cluster. */
@Command(
    name = "keys",
    description = "Generate keys for encryption and secure aggregation. See docs/privacy.md.",
    synopsisSubcommandLabel = "COMMAND")
final class KeysCommand {

  private static final String NEW_FILE = "New key file, readable only by its owner.";

  @Spec private CommandSpec spec;

  private interface Writing {
    void to(Path file) throws IOException;
  }

  @Command(
      name = "new",
      description =
          "Generate a private key for the job, or for a site that receives a model key,"
              + " and print the public key.")
  void fresh(
      @Option(names = "--out", paramLabel = "FILE", required = true, description = NEW_FILE)
          Path out)
      throws IOException {
    ExchangeKey key = ExchangeKey.generate();
    write(key::write, out);
    say(key.publicKey().toHex());
  }

  @Command(
      name = "openers",
      description = {
        "Generate a key for each unmasking server, and print the public keys for"
            + " federation.yaml.",
        "Anyone with the threshold number of keys can unmask any update, so the job's"
            + " operator must not run this. Distribute the keys and delete them here."
      })
  void openers(
      @Option(
              names = "--count",
              paramLabel = "C",
              defaultValue = "3",
              description = "Number of unmasking servers (default: 3).")
          int count,
      @Option(
              names = "--threshold",
              paramLabel = "T",
              description = "Servers needed to unmask a sum (default: two thirds).")
          Integer threshold,
      @Option(
              names = "--out",
              paramLabel = "DIR",
              required = true,
              description = "Directory for opener-1.key and so on.")
          Path out)
      throws IOException {
    List<OpenerKey> keys =
        sound(() -> OpenerKey.generate(count, threshold == null ? (2 * count + 2) / 3 : threshold));
    Files.createDirectories(out);
    for (OpenerKey key : keys) {
      write(key::write, out.resolve("opener-%d.key".formatted(key.number())));
    }
    say("# clients pin them with --openers " + keys.get(0).openers().fingerprint());
    say("protection.openers: " + keys.get(0).openers());
  }

  @Command(
      name = "model",
      description =
          "As the key dealer, generate the model key of an encrypted federation. Never give"
              + " it to the job.")
  void model(
      @Option(
              names = "--cipher",
              paramLabel = "NAME",
              defaultValue = "lwe",
              description = "Cipher: lwe (default) or paillier.")
          Ciphers cipher,
      @Option(names = "--out", paramLabel = "FILE", required = true, description = NEW_FILE)
          Path out)
      throws IOException {
    ModelKey key = ModelKey.generate(cipher);
    write(key::write, out);
    say("fingerprint " + key.fingerprint());
  }

  @Command(
      name = "deal",
      description =
          "As the key dealer, encrypt the model key for one site. The output needs no"
              + " secure channel.")
  void deal(
      @Option(
              names = "--model-key",
              paramLabel = "FILE",
              required = true,
              description = "Key file from 'keys model'.")
          Path model,
      @Option(
              names = "--to",
              paramLabel = "KEY",
              required = true,
              description = "Public key that the site got from 'keys new'.")
          String recipient,
      @Option(
              names = "--out",
              paramLabel = "FILE",
              required = true,
              description = "New output file.")
          Path out)
      throws IOException {
    if (!recipient.matches("\\p{XDigit}{64}")) {
      throw new ParameterException(
          spec.commandLine(), "--to requires the 64 hexadecimal digits that 'keys new' printed");
    }
    ModelKey key = ModelKey.read(model);
    write(file -> key.deal(recipient, file), out);
  }

  @Command(
      name = "accept",
      description = "As a site, decrypt the model key. Compare its fingerprint with the dealer's.")
  void accept(
      @Parameters(paramLabel = "DEALT", description = "File from 'keys deal'.") Path dealt,
      @Option(
              names = "--key",
              paramLabel = "FILE",
              required = true,
              description = "Private key from 'keys new'.")
          Path own,
      @Option(names = "--out", paramLabel = "FILE", required = true, description = NEW_FILE)
          Path out)
      throws IOException {
    ModelKey key = ModelKey.accept(dealt, ExchangeKey.read(own));
    write(key::write, out);
    say("fingerprint " + key.fingerprint());
  }

  private <T> T sound(Supplier<T> made) {
    try {
      return made.get();
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage(), e);
    }
  }

  private static void write(Writing key, Path file) throws IOException {
    try {
      key.to(file);
    } catch (FileAlreadyExistsException e) {
      throw new IOException(
          file + " already exists, and keys are never overwritten: choose another --out", e);
    }
  }

  private void say(String line) {
    spec.commandLine().getOut().println(line);
  }
}
