// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.cli.extension.BuiltInModel;
import anabranch.client.file.StateDict;
import anabranch.client.topic.ModelExistsException;
import anabranch.client.topic.ModelInitializer;
import anabranch.job.config.ConfigException;
import anabranch.job.config.FederationConfig;
import anabranch.protocol.avro.Records;
import anabranch.protocol.message.Protection;
import anabranch.protocol.model.Block;
import anabranch.protocol.model.ModelManifest;
import anabranch.protocol.model.Segmenter;
import anabranch.protocol.model.Tensor;
import anabranch.protocol.privacy.EncryptedSlices;
import anabranch.protocol.privacy.ModelKey;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.function.UnaryOperator;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Spec;

/** {@code anabranch model init}. */
@Command(
    name = "init",
    description = {
      "Publish version 0: a built-in network initialized from the configuration's"
          + " seed, or your own model with --from.",
      "Fails if the federation already has a model, unless you pass --if-absent.",
      "If the model topic was deleted and recreated, restores the manifest."
    })
final class ModelInitCommand implements Callable<Integer> {

  @Spec private CommandSpec spec;
  @Mixin private FederationOptions options;
  @Mixin private NetworkOptions network;

  @Option(
      names = "--from",
      paramLabel = "FILE",
      description = {
        "Initial weights: a safetensors or .npz file, a shard or the index of a sharded model,"
            + " or a save_pretrained folder.",
        "The file determines the model's tensors and name, unless you also pass --model."
      })
  private Path from;

  @Option(
      names = "--local",
      paramLabel = "PATTERN",
      description =
          "Tensors of --from that stay local to each site, such as 'head.*'."
              + " Repeatable. Integer tensors are always local.")
  private List<String> local = List.of();

  @Option(names = "--if-absent", description = "Succeed if the federation already has a model.")
  private boolean ifAbsent;

  @Option(
      names = "--model-key",
      paramLabel = "FILE",
      description = "Model key of an encrypted federation.")
  private Path modelKey;

  @Option(
      names = "--single-word-buffers",
      description =
          "With --model-key, store buffers in the range of the parameters, for older"
              + " sites that cannot read wide buffers.")
  private boolean singleWordBuffers;

  /** What a federation begins with: a flat vector for each block of the manifest. */
  private record Beginning(ModelManifest manifest, List<float[]> weights) {}

  @Override
  public Integer call() throws ConfigException, IOException {
    if (!local.isEmpty() && (from == null || network.isChosen())) {
      throw new ParameterException(
          spec.commandLine(),
          "--local applies only to your own model: pass --from without --model");
    }
    if (singleWordBuffers && modelKey == null) {
      throw new ParameterException(spec.commandLine(), "--single-word-buffers needs --model-key");
    }
    BuiltInModel shipped = from == null || network.isChosen() ? define() : null;
    FederationConfig config = options.load();
    if ((modelKey != null) != (config.privacy().kind() == Protection.Kind.ENCRYPTED)) {
      throw new ParameterException(
          spec.commandLine(),
          "--model-key and 'protection.kind: encrypted' require each other; generate the"
              + " key with 'anabranch keys model'");
    }
    ModelKey key = ModelKey.read(modelKey);
    Beginning model = begin(shipped, config);
    int maxExponent = config.bounds().parameters();
    UnaryOperator<ModelManifest> cut = plain -> EncryptedSlices.cut(plain, config.training());
    UnaryOperator<ModelManifest> singleWord =
        plain -> key.singleWordManifest(cut.apply(plain), maxExponent);
    UnaryOperator<ModelManifest> keyed =
        singleWordBuffers
            ? singleWord
            : plain ->
                key.manifest(cut.apply(plain), maxExponent, config.privacy().bufferMaxExponent());
    PrintWriter out = spec.commandLine().getOut();
    ModelManifest manifest =
        shipped == null ? withOwnSegments(model.manifest, keyed, out) : keyed.apply(model.manifest);
    ModelInitializer initializer =
        new ModelInitializer(FederationOptions.reach(config), config.topics());
    try {
      initializer.publish(manifest, model.weights, key);
    } catch (ModelExistsException e) {
      // Earlier releases let tensors share segments, and the first recorded no integer tensors.
      ModelManifest earlier =
          shipped == null
              ? StateDict.read(from).manifest(name(from), config.modelRing(), local)
              : model.manifest;
      if (initializer.restoreManifest(manifest)
          || initializer.restoreManifest(keyed.apply(model.manifest))
          || initializer.restoreManifest(singleWord.apply(model.manifest))
          || initializer.restoreManifest(singleWord.apply(earlier))) {
        out.printf(
            "Restored the manifest on %s. Submit the job from its newest savepoint"
                + " or checkpoint with --rewind to republish the model%n",
            config.topics().model());
        return 0;
      }
      if (!ifAbsent) {
        throw e;
      }
      out.printf("federation '%s' keeps its existing model%n", config.federation());
      return 0;
    }
    out.printf(
        "federation '%s' has version 0 of %s, %s%n",
        config.federation(), model.manifest.architecture(), ModelSize.of(model.manifest));
    List<String> staying = staying(model.manifest);
    if (!staying.isEmpty()) {
      out.printf("%d tensors stay with the clients, such as %s%n", staying.size(), staying.get(0));
    }
    return 0;
  }

  /** Sites can then freeze any tensor without uploading it. */
  private static ModelManifest withOwnSegments(
      ModelManifest shared, UnaryOperator<ModelManifest> keyed, PrintWriter out) {
    ModelManifest separated = keyed.apply(Segmenter.withOwnSegments(shared));
    try {
      Records.encode(separated);
      return separated;
    } catch (IllegalArgumentException tooLarge) {
      out.println(
          "the model has too many tensors to give each a segment of its own, so a tensor that"
              + " sites freeze may be uploaded with its neighbors");
      return keyed.apply(shared);
    }
  }

  private BuiltInModel define() throws IOException {
    try {
      return network.define("To publish your own model, use only --from FILE.");
    } catch (IllegalArgumentException e) {
      throw new ParameterException(spec.commandLine(), e.getMessage(), e);
    }
  }

  /**
   * @param shipped null for a model of the user's own
   */
  private Beginning begin(BuiltInModel shipped, FederationConfig config) throws IOException {
    StateDict weights = from == null ? null : StateDict.read(from);
    ModelManifest manifest =
        shipped == null
            ? weights.manifestWithFixedTensors(
                name(from), config.modelRing(), local, modelKey == null)
            : shipped.manifestWithCosts(config.modelRing());
    List<float[]> initial =
        shipped == null
            ? manifest.blocks().stream().map(block -> new float[block.size()]).toList()
            : shipped.initialWeights(config.seed());
    return new Beginning(manifest, weights == null ? initial : weights.fill(manifest, initial));
  }

  /** What the file is called, without its ending or its number as a shard. */
  private static String name(Path file) {
    String name =
        String.valueOf(file.toAbsolutePath().normalize().getFileName())
            .replaceFirst("\\.index\\.json$|-\\d{5}-of-(?!00001)\\d{5}", "");
    return name.contains(".") ? name.substring(0, name.lastIndexOf('.')) : name;
  }

  private static List<String> staying(ModelManifest manifest) {
    return manifest.blocks().stream()
        .map(Block::tensors)
        .flatMap(List::stream)
        .filter(tensor -> !tensor.role().travels())
        .map(Tensor::name)
        .toList();
  }
}
