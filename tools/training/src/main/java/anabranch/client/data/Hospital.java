// SPDX-License-Identifier: Apache-2.0
package anabranch.client.data;

import java.io.IOException;
import java.nio.file.Path;

/**
 * The hospital admission records.
 *
 * @deprecated Use {@link anabranch.training.data.Hospital}.
 */
@Deprecated
public record Hospital(Dataset train, Dataset test) {

  public static Hospital shipped() {
    return of(anabranch.training.data.Hospital.shipped());
  }

  public static Hospital in(Path folder) throws IOException {
    return of(anabranch.training.data.Hospital.in(folder));
  }

  private static Hospital of(anabranch.training.data.Hospital data) {
    return new Hospital(DataAdapters.former(data.train()), DataAdapters.former(data.test()));
  }
}
