// SPDX-License-Identifier: Apache-2.0
package anabranch.experiments;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Reads the runs of any experiment from an output directory, for pages that quote several. */
public final class StoredRuns {

  static final StoredRuns NONE = new StoredRuns(null);

  private final Path output;
  private final Map<String, Runs<?>> read = new HashMap<>();

  private StoredRuns(Path output) {
    this.output = output;
  }

  /** For {@code dev/experiments/results} of a repository, these are the published runs. */
  public static StoredRuns in(Path output) {
    return new StoredRuns(output);
  }

  /** The runs that count for an experiment at its full scale. */
  public Runs<?> of(Experiment<?> experiment) {
    return output == null
        ? new Runs<>(experiment, List.of(), List.of(), experiment.scale())
        : read.computeIfAbsent(experiment.name(), name -> load(experiment));
  }

  private <S extends Settings> Runs<S> load(Experiment<S> experiment) {
    RunFolder<S> folder = RunFolder.of(output, experiment);
    try {
      return new Runs<>(experiment, folder.all(), folder.divergences(), experiment.scale(), this);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
