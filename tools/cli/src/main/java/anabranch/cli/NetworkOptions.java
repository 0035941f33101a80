// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.training.data.DatasetCatalog;
import anabranch.training.model.Architecture;
import anabranch.training.model.ModelChoice;
import anabranch.training.model.ModelDefinition;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import picocli.CommandLine.Option;

/** Which network a command is about. */
final class NetworkOptions {

  private static final String DEFAULT = "conv-small";
  private static final String CUT_DEFAULT = "resnet";

  @Option(
      names = "--model",
      paramLabel = "NAME",
      description =
          "Network: conv-small, mcmahan-cnn, mlp, resnet, resnet-18, resnet-34 or vit-small"
              + " (default: the dataset's network; without a dataset, resnet for 'model plan' and"
              + " 'model profile', otherwise conv-small).")
  private String name;

  @Option(
      names = "--model-setting",
      paramLabel = "KEY=VALUE",
      description = "Network setting, such as hidden=128 or cuts=2,4,6. Repeatable.")
  private Map<String, String> settings = Map.of();

  @Option(
      names = "--dataset",
      paramLabel = "NAME",
      description = {
        "Dataset that clients will train on: fashion-mnist or hospital.",
        "Sets the network's inputs and classes. An incompatible network is refused."
      })
  private String dataset;

  /** Whether anything was said of a network. */
  boolean isChosen() {
    return name != null || dataset != null || !settings.isEmpty();
  }

  /**
   * @throws IllegalArgumentException if there is no such network, or it does not fit the data set
   */
  ModelDefinition define() throws IOException {
    return define(DEFAULT);
  }

  /**
   * The same for a command about cuts: with neither network nor data set, one that can be cut.
   *
   * @throws IllegalArgumentException if there is no such network, or it does not fit the data set
   */
  ModelDefinition defineToCut() throws IOException {
    return define(CUT_DEFAULT);
  }

  private ModelDefinition define(String otherwise) throws IOException {
    return dataset == null
        ? Architecture.named(name == null ? otherwise : name).define(settings)
        : ModelChoice.of(DatasetCatalog.named(dataset).open(Optional.empty()), name, settings);
  }
}
