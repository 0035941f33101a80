// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The bundled datasets.
 *
 * @deprecated Use {@link anabranch.training.data.DatasetCatalog}.
 */
@Deprecated
public enum DatasetCatalog {
  FASHION_MNIST,
  HOSPITAL;

  private anabranch.training.data.DatasetCatalog current() {
    return anabranch.training.data.DatasetCatalog.valueOf(name());
  }

  public String label() {
    return current().label();
  }

  public FederatedDataset.Defaults defaults() {
    return DataAdapters.former(current().defaults());
  }

  public FederatedDataset open(Optional<Path> folder) throws IOException {
    anabranch.training.data.FederatedDataset data = current().open(folder);
    return new FederatedDataset(
        data.name(),
        DataAdapters.former(data.train()),
        DataAdapters.former(data.test()),
        defaults());
  }

  public static String labels() {
    return String.join(", ", Stream.of(values()).map(DatasetCatalog::label).toList());
  }

  public static DatasetCatalog named(String label) {
    return valueOf(anabranch.training.data.DatasetCatalog.named(label).name());
  }
}
