// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.protocol.Internal;
import anabranch.protocol.storage.Directories;
import java.io.IOException;
import java.nio.file.Path;
import org.apache.flink.api.common.JobID;
import org.apache.flink.configuration.CheckpointingOptions;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.ReadableConfig;
import org.apache.flink.runtime.state.CheckpointMetadataOutputStream;
import org.apache.flink.runtime.state.CheckpointStorage;
import org.apache.flink.runtime.state.CheckpointStorageAccess;
import org.apache.flink.runtime.state.CheckpointStorageFactory;
import org.apache.flink.runtime.state.CheckpointStorageLocation;
import org.apache.flink.runtime.state.CheckpointStorageLocationReference;
import org.apache.flink.runtime.state.CompletedCheckpointStorageLocation;
import org.apache.flink.runtime.state.filesystem.FsCheckpointStorageAccess;
import org.apache.flink.runtime.state.filesystem.FsCheckpointStorageLocation;
import org.apache.flink.runtime.state.storage.FileSystemCheckpointStorage;

/**
 * Flink's file system storage, except that a checkpoint completes only once it is on the local
 * disk. Flink itself syncs neither state files nor folders, and then deletes the checkpoint before.
 * The JobManager syncs the TaskManagers' files, so all must run on one machine.
 */
@Internal
public final class SyncedCheckpoints implements CheckpointStorageFactory<CheckpointStorage> {

  /** Selects this storage for a job. */
  public static void enable(Configuration job) {
    job.set(CheckpointingOptions.CHECKPOINT_STORAGE, SyncedCheckpoints.class.getName());
  }

  @Override
  public CheckpointStorage createFromConfig(ReadableConfig config, ClassLoader loader) {
    return new SyncedStorage(FileSystemCheckpointStorage.createFromConfig(config, loader));
  }

  private record SyncedStorage(FileSystemCheckpointStorage files) implements CheckpointStorage {

    @Override
    public CompletedCheckpointStorageLocation resolveCheckpoint(String pointer) throws IOException {
      return files.resolveCheckpoint(pointer);
    }

    @Override
    public CheckpointStorageAccess createCheckpointStorage(JobID job) throws IOException {
      // checkpoint.dir can name a remote file system, which is durable by itself.
      return files.getCheckpointPath().getFileSystem().isDistributedFS()
          ? files.createCheckpointStorage(job)
          : new Access(files, job);
    }
  }

  private static final class Access extends FsCheckpointStorageAccess {

    Access(FileSystemCheckpointStorage files, JobID job) throws IOException {
      super(
          files.getCheckpointPath(),
          files.getSavepointPath(),
          job,
          files.getMinFileSizeThreshold(),
          files.getWriteBufferSize());
    }

    @Override
    public void initializeBaseLocationsForCheckpoint() throws IOException {
      super.initializeBaseLocationsForCheckpoint();
      Directories.syncParents(Path.of(checkpointsDirectory.getPath()));
    }

    @Override
    public CheckpointStorageLocation initializeLocationForCheckpoint(long id) throws IOException {
      var folder =
          ((FsCheckpointStorageLocation) super.initializeLocationForCheckpoint(id))
              .getCheckpointDirectory();
      return new FsCheckpointStorageLocation(
          fileSystem,
          folder,
          sharedStateDirectory,
          taskOwnedStateDirectory,
          CheckpointStorageLocationReference.getDefault(),
          fileSizeThreshold,
          writeBufferSize) {
        @Override
        public CheckpointMetadataOutputStream createMetadataOutputStream() throws IOException {
          return new Metadata(super.createMetadataOutputStream(), Path.of(folder.getPath()));
        }
      };
    }
  }

  /** The metadata file gets its name last, and marks the checkpoint as complete. */
  private static final class Metadata extends CheckpointMetadataOutputStream {

    private final CheckpointMetadataOutputStream file;
    private final Path folder;

    Metadata(CheckpointMetadataOutputStream file, Path folder) {
      this.file = file;
      this.folder = folder;
    }

    @Override
    public CompletedCheckpointStorageLocation closeAndFinalizeCheckpoint() throws IOException {
      file.flush();
      Directories.syncTree(folder);
      CompletedCheckpointStorageLocation completed = file.closeAndFinalizeCheckpoint();
      Directories.sync(folder);
      Directories.sync(folder.getParent());
      return completed;
    }

    @Override
    public void write(int value) throws IOException {
      file.write(value);
    }

    @Override
    public void write(byte[] bytes, int offset, int length) throws IOException {
      file.write(bytes, offset, length);
    }

    @Override
    public long getPos() throws IOException {
      return file.getPos();
    }

    @Override
    public void flush() throws IOException {
      file.flush();
    }

    @Override
    public void sync() throws IOException {
      file.sync();
    }

    @Override
    public void close() throws IOException {
      file.close();
    }
  }
}
