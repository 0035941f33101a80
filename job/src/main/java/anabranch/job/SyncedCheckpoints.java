// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.protocol.Internal;
import org.apache.flink.configuration.CheckpointingOptions;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.ReadableConfig;
import org.apache.flink.runtime.state.CheckpointStorage;
import org.apache.flink.runtime.state.CheckpointStorageFactory;
import org.apache.flink.runtime.state.storage.FileSystemCheckpointStorage;

/**
 * {@link LocalCheckpoints}, except that a checkpoint completes only once it is on the local disk.
 * Flink itself syncs neither state files nor folders, and then deletes the checkpoint before. The
 * JobManager syncs the TaskManagers' files, so all must run on one machine.
 */
@Internal
public final class SyncedCheckpoints implements CheckpointStorageFactory<CheckpointStorage> {

  /** Selects this storage for a job. */
  public static void enable(Configuration job) {
    job.set(CheckpointingOptions.CHECKPOINT_STORAGE, SyncedCheckpoints.class.getName());
  }

  @Override
  public CheckpointStorage createFromConfig(ReadableConfig config, ClassLoader loader) {
    return new LocalCheckpoints.Storage(
        FileSystemCheckpointStorage.createFromConfig(config, loader), true);
  }
}
