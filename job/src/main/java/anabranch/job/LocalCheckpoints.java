// SPDX-License-Identifier: Apache-2.0
package anabranch.job;

import anabranch.protocol.Internal;
import anabranch.protocol.storage.Directories;
import anabranch.udf.operator.LocalCheckpoint;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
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
import org.apache.flink.runtime.state.CheckpointStreamFactory;
import org.apache.flink.runtime.state.CompletedCheckpointStorageLocation;
import org.apache.flink.runtime.state.StreamStateHandle;
import org.apache.flink.runtime.state.filesystem.FsCheckpointStorageAccess;
import org.apache.flink.runtime.state.filesystem.FsCheckpointStorageLocation;
import org.apache.flink.runtime.state.storage.FileSystemCheckpointStorage;
import org.apache.flink.util.FileUtils;

/**
 * Flink's file system storage for a cluster on one machine, where operators may add files to a
 * checkpoint's folder; see {@link LocalCheckpoint}.
 */
@Internal
public final class LocalCheckpoints implements CheckpointStorageFactory<CheckpointStorage> {

  /** Selects this storage for a job whose checkpoints need not survive a power loss. */
  public static void enable(Configuration job) {
    job.set(CheckpointingOptions.CHECKPOINT_STORAGE, LocalCheckpoints.class.getName());
  }

  @Override
  public CheckpointStorage createFromConfig(ReadableConfig config, ClassLoader loader) {
    return new Storage(FileSystemCheckpointStorage.createFromConfig(config, loader), false);
  }

  record Storage(FileSystemCheckpointStorage files, boolean synced) implements CheckpointStorage {

    @Override
    public CompletedCheckpointStorageLocation resolveCheckpoint(String pointer) throws IOException {
      return files.resolveCheckpoint(pointer);
    }

    @Override
    public CheckpointStorageAccess createCheckpointStorage(JobID job) throws IOException {
      // checkpoint.dir can name a remote file system, which is durable by itself.
      return files.getCheckpointPath().getFileSystem().isDistributedFS()
          ? files.createCheckpointStorage(job)
          : new Access(files, job, synced);
    }
  }

  private static final class Access extends FsCheckpointStorageAccess {

    private final boolean synced;

    Access(FileSystemCheckpointStorage files, JobID job, boolean synced) throws IOException {
      super(
          files.getCheckpointPath(),
          files.getSavepointPath(),
          job,
          files.getMinFileSizeThreshold(),
          files.getWriteBufferSize());
      this.synced = synced;
    }

    @Override
    public void initializeBaseLocationsForCheckpoint() throws IOException {
      super.initializeBaseLocationsForCheckpoint();
      if (synced) {
        Directories.syncParents(Path.of(checkpointsDirectory.getPath()));
      }
    }

    @Override
    public CheckpointStorageLocation initializeLocationForCheckpoint(long id) throws IOException {
      super.initializeLocationForCheckpoint(id);
      return new Location(id, fileSizeThreshold);
    }

    /** A savepoint has a reference of its own, and stays in Flink's format. */
    @Override
    public CheckpointStreamFactory resolveCheckpointStorageLocation(
        long id, CheckpointStorageLocationReference reference) throws IOException {
      return reference.isDefaultReference()
          ? new Location(id, fileSizeThreshold)
          : super.resolveCheckpointStorageLocation(id, reference);
    }

    private final class Location extends FsCheckpointStorageLocation implements LocalCheckpoint {

      private final long id;

      Location(long id, int inlineBytes) {
        super(
            fileSystem,
            createCheckpointDirectory(checkpointsDirectory, id),
            sharedStateDirectory,
            taskOwnedStateDirectory,
            CheckpointStorageLocationReference.getDefault(),
            inlineBytes,
            writeBufferSize);
        this.id = id;
      }

      @Override
      public Path folder() {
        return Path.of(getCheckpointDirectory().getPath());
      }

      @Override
      public CheckpointStreamFactory fileStreams() {
        return new Location(id, 0);
      }

      @Override
      public CheckpointMetadataOutputStream createMetadataOutputStream() throws IOException {
        return new Metadata(super.createMetadataOutputStream(), folder(), id, synced);
      }
    }
  }

  /** The metadata file gets its name last, and marks the checkpoint as complete. */
  private static final class Metadata extends CheckpointMetadataOutputStream {

    private final CheckpointMetadataOutputStream file;
    private final Path folder;
    private final long id;
    private final boolean synced;

    Metadata(CheckpointMetadataOutputStream file, Path folder, long id, boolean synced) {
      this.file = file;
      this.folder = folder;
      this.id = id;
      this.synced = synced;
    }

    @Override
    public CompletedCheckpointStorageLocation closeAndFinalizeCheckpoint() throws IOException {
      if (synced) {
        file.flush();
        Directories.syncTree(folder);
      }
      CompletedCheckpointStorageLocation completed = file.closeAndFinalizeCheckpoint();
      if (synced) {
        Directories.sync(folder);
        Directories.sync(folder.getParent());
      }
      return new Completed(completed, folder.toFile(), id);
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

  private record Completed(CompletedCheckpointStorageLocation files, File folder, long id)
      implements CompletedCheckpointStorageLocation {

    @Override
    public String getExternalPointer() {
      return files.getExternalPointer();
    }

    @Override
    public StreamStateHandle getMetadataHandle() {
      return files.getMetadataHandle();
    }

    /** An operator can write to the folder of an earlier checkpoint after that was aborted. */
    @Override
    public void disposeStorageLocation() throws IOException {
      FileUtils.deleteDirectory(folder);
      File[] others = folder.getParentFile().listFiles(this::isAborted);
      for (File aborted : others == null ? new File[0] : others) {
        FileUtils.deleteDirectoryQuietly(aborted);
      }
    }

    private boolean isAborted(File other) {
      return other.getName().matches("chk-\\d{1,18}")
          && Long.parseLong(other.getName().substring("chk-".length())) < id
          && Files.notExists(other.toPath().resolve(FsCheckpointStorageAccess.METADATA_FILE_NAME));
    }
  }
}
