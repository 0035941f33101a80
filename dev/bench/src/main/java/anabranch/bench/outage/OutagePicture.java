// SPDX-License-Identifier: Apache-2.0
package anabranch.bench.outage;

import java.util.List;
import java.util.Locale;

/** A run over time, as SVG: its rounds, and below them a row for each site and each process. */
final class OutagePicture {

  private static final int WIDTH = 900;
  private static final int LEFT = 96;
  private static final int RIGHT = 16;
  private static final int TOP = 40;
  private static final int ROW = 26;
  private static final int BAR = 16;
  private static final int TICKS = 8;
  private static final int LEAST_FOR_NUMBER = 14;
  private static final double MINUTE = 60;
  private static final String ROUND = "#cfe3ec";
  private static final String OTHER_ROUND = "#a9cbda";
  private static final String CUT = "#e8b5a2";
  private static final String KILL = "#a02010";
  private static final String SENT = "#356";

  private final OutageResult result;

  /** When the first round began: what processes take to start is no part of the picture. */
  private final double begin;

  private final StringBuilder svg = new StringBuilder();

  private OutagePicture(OutageResult result) {
    this.result = result;
    this.begin =
        result.events().stream()
            .filter(event -> event.kind() == Event.Kind.ROUND_OPENED)
            .mapToDouble(Event::at)
            .findFirst()
            .orElse(0);
  }

  static String of(OutageResult result) {
    return new OutagePicture(result).draw();
  }

  private String draw() {
    int sites = result.settings().sites();
    boolean hasServers = result.settings().system() == OutageSystem.ANABRANCH;
    int rows = 1 + sites + (hasServers ? 3 : 0);
    int height = TOP + ROW * rows + 56;
    add(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %d %d\" font-family=\"sans-serif\""
            + " font-size=\"12\">",
        WIDTH, height);
    add("<rect width=\"100%%\" height=\"100%%\" fill=\"#fff\"/>");
    add(
        "<text x=\"%d\" y=\"20\" font-size=\"14\">%s: %d of %d rounds with a model of %d MB</text>",
        LEFT,
        hasServers ? "Anabranch" : "NVIDIA FLARE",
        result.completedRounds(),
        result.settings().rounds(),
        result.settings().megabytes());
    label(0, "rounds");
    rounds();
    for (int site = 1; site <= sites; site++) {
      label(site, "site " + site);
      line(site, site);
    }
    if (hasServers) {
      label(sites + 1, "TaskManager");
      deaths(sites + 1, Event.Kind.TASK_MANAGER_KILLED, 0);
      label(sites + 2, "JobManager");
      deaths(sites + 2, Event.Kind.JOB_MANAGER_KILLED, 0);
      label(sites + 3, "broker");
      deaths(sites + 3, Event.Kind.BROKER_KILLED, 0);
    }
    axis(TOP + ROW * rows);
    legend(height - 10);
    return svg.append("</svg>\n").toString();
  }

  private void rounds() {
    double opened = 0;
    for (Event event : result.events()) {
      if (event.kind() == Event.Kind.ROUND_OPENED) {
        opened = event.at();
      } else if (event.kind() == Event.Kind.ROUND_COMPLETED) {
        bar(0, opened, event.at(), event.round() % 2 == 0 ? ROUND : OTHER_ROUND);
        if (x(event.at()) - x(opened) >= LEAST_FOR_NUMBER) {
          add(
              "<text x=\"%.1f\" y=\"%d\" text-anchor=\"middle\">%d</text>",
              (x(opened) + x(event.at())) / 2, middle(0) + 4, event.round());
        }
      }
    }
  }

  private void line(int row, int site) {
    add("<path d=\"M%d,%dH%d\" stroke=\"#ccc\"/>", LEFT, middle(row), WIDTH - RIGHT);
    double cut = -1;
    for (Event event : of(site)) {
      if (event.kind() == Event.Kind.CUT) {
        cut = event.at();
      } else if (event.kind() == Event.Kind.MENDED) {
        bar(row, cut, event.at(), CUT);
        cut = -1;
      }
    }
    if (cut >= 0) {
      bar(row, cut, result.seconds(), CUT);
    }
    for (Event event : of(site)) {
      if (event.kind() == Event.Kind.UPDATE_SENT) {
        add(
            "<circle cx=\"%.1f\" cy=\"%d\" r=\"2.5\" fill=\"%s\"/>",
            x(event.at()), middle(row), SENT);
      }
    }
    deaths(row, Event.Kind.SITE_KILLED, site);
  }

  private List<Event> of(int site) {
    return result.events().stream().filter(event -> event.site() == site).toList();
  }

  private void deaths(int row, Event.Kind kind, int site) {
    for (Event event : of(site)) {
      if (event.kind() == kind) {
        cross(x(event.at()), middle(row));
      }
    }
  }

  private void cross(double x, int y) {
    add(
        "<path d=\"M%.1f,%dl10,10m0,-10l-10,10\" stroke=\"%s\" stroke-width=\"2.5\"/>",
        x - 5, y - 5, KILL);
  }

  private void bar(int row, double from, double to, String colour) {
    add(
        "<rect x=\"%.1f\" y=\"%d\" width=\"%.1f\" height=\"%d\" fill=\"%s\"/>",
        x(from), middle(row) - BAR / 2, x(to) - x(from), BAR, colour);
  }

  private void label(int row, String text) {
    add("<text x=\"%d\" y=\"%d\" text-anchor=\"end\">%s</text>", LEFT - 8, middle(row) + 4, text);
  }

  /** Seconds for short runs, minutes for others, at round numbers. */
  private void axis(int y) {
    double seconds = result.seconds() - begin;
    boolean minutes = seconds > 5 * MINUTE;
    double unit = minutes ? MINUTE : 1;
    double all = seconds / unit;
    double step = Math.pow(10, Math.floor(Math.log10(all / TICKS)));
    while (all / step > TICKS) {
      step *= all / step > 2 * TICKS ? 5 : 2;
    }
    for (double tick = 0; tick <= all; tick += step) {
      add(
          "<text x=\"%.1f\" y=\"%d\" text-anchor=\"middle\" fill=\"#666\">%.0f%s</text>",
          x(begin + tick * unit), y + 14, tick, tick == 0 ? minutes ? " min" : " s" : "");
    }
  }

  private void legend(int y) {
    add(
        "<rect x=\"%d\" y=\"%d\" width=\"24\" height=\"12\" fill=\"%s\"/>"
            + "<text x=\"%d\" y=\"%d\">link down</text>",
        LEFT, y - 10, CUT, LEFT + 30, y);
    cross(LEFT + 116, y - 4);
    add("<text x=\"%d\" y=\"%d\">process killed</text>", LEFT + 128, y);
    add(
        "<circle cx=\"%d\" cy=\"%d\" r=\"2.5\" fill=\"%s\"/>"
            + "<text x=\"%d\" y=\"%d\">update has arrived</text>",
        LEFT + 230, y - 4, SENT, LEFT + 238, y);
  }

  private static int middle(int row) {
    return TOP + ROW * row + ROW / 2;
  }

  private double x(double seconds) {
    return LEFT + (WIDTH - LEFT - RIGHT) * (seconds - begin) / (result.seconds() - begin);
  }

  private void add(String form, Object... values) {
    svg.append(String.format(Locale.ROOT, form, values)).append('\n');
  }
}
