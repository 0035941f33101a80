// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.io.IOException;
import java.nio.file.Path;

/**
 * The Fashion-MNIST images.
 *
 * @deprecated Use {@link anabranch.training.data.FashionMnist}.
 */
@Deprecated
public record FashionMnist(Dataset train, Dataset test) {

  public static FashionMnist shipped() {
    return of(anabranch.training.data.FashionMnist.shipped());
  }

  public static FashionMnist in(Path folder) throws IOException {
    return of(anabranch.training.data.FashionMnist.in(folder));
  }

  private static FashionMnist of(anabranch.training.data.FashionMnist data) {
    return new FashionMnist(DataAdapters.former(data.train()), DataAdapters.former(data.test()));
  }
}
