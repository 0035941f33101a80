// SPDX-License-Identifier: Apache-2.0
package anabranch.udf.operator;

import anabranch.udf.state.ValueFiles;
import java.nio.file.Path;
import java.util.concurrent.FutureTask;
import java.util.concurrent.RunnableFuture;
import org.apache.flink.runtime.state.CheckpointStreamFactory;
import org.apache.flink.util.concurrent.FutureUtils;

/** A checkpoint on the local disk whose storage deletes the whole folder, with any value files. */
public interface LocalCheckpoint {

  /** The checkpoint's own folder. */
  Path folder();

  /** Writes even small state to a file, whose path tells a restore where the folder is now. */
  CheckpointStreamFactory fileStreams();

  /** The same snapshot, with its spilled values in this folder. */
  default <R> RunnableFuture<R> withValueFiles(ValueFiles files, RunnableFuture<R> snapshot) {
    return new FutureTask<>(
        () -> files.write(folder(), () -> FutureUtils.runIfNotDoneAndGet(snapshot))) {
      @Override
      protected void done() {
        // Releases the state if the snapshot has not run, and stops it if it is running.
        snapshot.cancel(true);
      }
    };
  }
}
