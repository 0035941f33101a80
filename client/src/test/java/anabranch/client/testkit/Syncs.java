// SPDX-License-Identifier: Apache-2.0
package anabranch.client.testkit;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordedEvent;
import jdk.jfr.consumer.RecordingFile;
import org.junit.jupiter.api.function.Executable;

/** Observes {@code FileChannel.force} with the JDK's flight recorder. */
public final class Syncs {
  private Syncs() {}

  /** The files and directories that an action syncs, in order. */
  public static List<Path> during(Executable action) throws Throwable {
    Path dump = Files.createTempFile("syncs", ".jfr");
    try (Recording recording = new Recording()) {
      recording.enable("jdk.FileForce").withoutThreshold();
      recording.start();
      action.execute();
      recording.stop();
      recording.dump(dump);
      return RecordingFile.readAllEvents(dump).stream()
          .sorted(Comparator.comparing(RecordedEvent::getStartTime))
          .map(event -> Path.of(event.getString("path")))
          .toList();
    } finally {
      Files.delete(dump);
    }
  }
}
