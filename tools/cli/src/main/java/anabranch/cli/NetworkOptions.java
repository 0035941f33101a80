// SPDX-License-Identifier: Apache-2.0
package anabranch.cli;

import anabranch.cli.extension.BuiltInModel;
import anabranch.cli.extension.ModelProvider;
import anabranch.cli.extension.ModelRequest;
import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.ServiceLoader;
import picocli.CommandLine.Option;

/** Which network a command is about. */
public final class NetworkOptions {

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
        "Dataset that sites will train on: fashion-mnist or hospital.",
        "Sets the network's inputs and classes. An incompatible network is refused."
      })
  private String dataset;

  /** Whether anything was said of a network. */
  boolean isChosen() {
    return name != null || dataset != null || !settings.isEmpty();
  }

  /** Returns the options as they were given. */
  public ModelRequest request() {
    return new ModelRequest(name, settings, dataset);
  }

  /**
   * @param alternative how to run the command without a built-in model
   * @throws IllegalArgumentException if there is no such network, or it does not fit the data set
   * @throws IllegalStateException if the built-in models are not installed
   */
  BuiltInModel define(String alternative) throws IOException {
    Optional<ModelProvider> provider = ServiceLoader.load(ModelProvider.class).findFirst();
    if (provider.isEmpty()) {
      throw new IllegalStateException(
          MissingModule.message("a built-in model", "tools/training") + " " + alternative);
    }
    return provider.get().define(request());
  }
}
