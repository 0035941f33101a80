// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;

/**
 * What one process tells of a run, an event a line, in a file that only it writes. It survives the
 * process, so that a run can be taken up again.
 *
 * @param file that grows
 * @param zeroMillis when the run would have begun had it never been stopped, in milliseconds since
 *     1970
 */
record EventLog(Path file, long zeroMillis) {

  private static final String ENDING = ".events";
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final double MILLIS = 1_000;

  /**
   * @param folder of the run
   * @param writer names the file
   */
  static EventLog of(Path folder, String writer, long zeroMillis) {
    return new EventLog(folder.resolve(writer + ENDING), zeroMillis);
  }

  /** Seconds since the run began. */
  double now() {
    return (System.currentTimeMillis() - zeroMillis) / MILLIS;
  }

  Event add(Event.Kind kind, int site, long round) {
    return add(now(), kind, site, round);
  }

  /**
   * @param at seconds since the run began, where it is seen later
   */
  synchronized Event add(double at, Event.Kind kind, int site, long round) {
    Event event = new Event(at, kind, site, round);
    try {
      Files.writeString(
          file,
          JSON.writeValueAsString(event) + "\n",
          StandardOpenOption.CREATE,
          StandardOpenOption.APPEND);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return event;
  }

  /** What all processes have told, in the order of time. */
  static List<Event> all(Path folder) throws IOException {
    List<Event> events = new ArrayList<>();
    try (Stream<Path> files = Files.list(folder)) {
      for (Path file : files.filter(found -> found.toString().endsWith(ENDING)).toList()) {
        String text = Files.readString(file);
        // A process that was killed may have left half a line.
        for (String line : text.substring(0, text.lastIndexOf('\n') + 1).lines().toList()) {
          events.add(JSON.readValue(line, Event.class));
        }
      }
    }
    events.sort(Comparator.comparingDouble(Event::at));
    return events;
  }
}
