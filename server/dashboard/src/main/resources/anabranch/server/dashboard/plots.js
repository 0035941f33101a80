// SPDX-License-Identifier: Apache-2.0
// Figures and axes of results. A figure is drawn at its real width, so its text has the same size on every screen.
// Colors are attributes, which a downloaded file keeps. The style sheet overrides them on a dark page.

const PLOT = { height: 260, top: 10, right: 16, bottom: 42 };
const FILE_WIDTH = 760, FILE_MARGIN = 16, LINE_HEIGHT = 18;
const INK = "#14262d", MARK = "#087f8c", GRID = "#dde5e8", RULE = "#93a7b0";

const ruler = document.createElement("canvas").getContext("2d");

function widthOf(text, isBold = false) {
  ruler.font = `${isBold ? "bold " : ""}12px sans-serif`;
  return ruler.measureText(text).width;
}

/** Breaks text into lines of at most this width, at spaces where it can. */
function wrapped(text, width, isBold = false) {
  const lines = [""];
  for (const word of printable(text).split(/(?<= )/)) {
    for (const piece of widthOf(word, isBold) > width ? [...word] : [word]) {
      if (lines.at(-1) && widthOf((lines.at(-1) + piece).trimEnd(), isBold) > width) lines.push("");
      lines[lines.length - 1] += piece;
    }
  }
  return lines;
}

function shortened(text, width) {
  const whole = printable(text);
  if (widthOf(whole) <= width) return whole;
  const characters = [...whole];
  const fitting = d3.bisector(count => widthOf(`${characters.slice(0, count).join("")}…`)).right(d3.range(characters.length), width);
  return `${characters.slice(0, Math.max(1, fitting - 1)).join("")}…`;
}

const addText = (parent, x, y, text, anchor = "start") =>
  parent.append("text").attr("x", x).attr("y", y + 4).attr("text-anchor", anchor).attr("fill", INK).text(text);

/** Returns the height that the lines take. */
function addLines(parent, x, y, lines, anchor) {
  lines.forEach((line, index) => addText(parent, x, y + index * LINE_HEIGHT, line, anchor));
  return lines.length * LINE_HEIGHT;
}

const addRule = (parent, x1, y1, x2, y2, stroke = GRID) => parent.append("line").attr("class", stroke === GRID ? "grid" : null)
  .attr("x1", x1).attr("y1", y1).attr("x2", x2).attr("y2", y2).attr("stroke", stroke);

/** Returns [middle, label, position] for each [position, label], and leaves out each that would touch an earlier one. */
function apart(labels, width) {
  const drawn = [];
  for (const [at, label] of labels) {
    const half = widthOf(label) / 2, middle = Math.max(half, Math.min(at, width - half));
    if (drawn.every(([other, text]) => Math.abs(other - middle) >= widthOf(text) / 2 + half + 10)) drawn.push([middle, label, at]);
  }
  return drawn;
}

/** Draws ticks [position, label] below a line. */
function addTicks(parent, ticks, y, width) {
  for (const [middle, label, at] of apart(ticks, width)) {
    addRule(parent, at, y, at, y + 5, RULE);
    addText(parent, middle, y + 14, label, "middle").attr("class", "x-tick");
  }
}

/** Draws the axes of two scales, whose ranges it sets, and returns the group to draw in. */
function addAxes(parent, width, { x, y, xLabel, yLabel, isCount = false, height = PLOT.height, isSquare = false }) {
  const { top, right, bottom } = PLOT, base = height - bottom, margin = yLabel ? 24 : 2;
  const values = y.bandwidth ? y.domain() : y.ticks(4).filter(value => !isCount || Number.isInteger(value));
  const labels = values.map(value => y.bandwidth ? shortened(value, width * 0.4) : plainNumber(value));
  const left = margin + 6 + (d3.max(labels, label => widthOf(label)) ?? 0);
  if (isSquare) width = left + base - top + right;
  x.range([left, width - right]);
  y.range([base, top]);
  values.forEach((value, index) => {
    const at = y(value) + (y.bandwidth?.() ?? 0) / 2;
    if (!y.bandwidth) addRule(parent, left, at, width - right, at);
    addText(parent, left - 6, at, labels[index], "end");
  });
  addRule(parent, left, base, width - right, base, RULE);
  const ticks = x.ticks(Math.max(3, (width - left) / 80)).filter(value => !x.isWhole || Number.isInteger(value));
  addTicks(parent, ticks.map(value => [x(value), plainNumber(value)]), base, width);
  addText(parent, (left + width - right) / 2, height - 8, shortened(xLabel, width - left), "middle");
  if (yLabel) addText(parent, -(top + base) / 2, 8, yLabel, "middle").attr("transform", "rotate(-90)");
  return parent.append("g");
}

/** The options of `addAxes` for two scales that must have the same length. They leave room for the labels. */
const squareAxes = width => ({ isSquare: true, height: Math.min(width, 440) - 32 });

/** Draws a line of numbers below the axis of time for each group of `atRisk`, and returns the lower edge. */
function addAtRisk(parent, x, top, atRisk, labelOf) {
  const groups = d3.groups(atRisk.filter(row => row.estimate !== null && row.time <= x.domain()[1]), row => row.group);
  groups.forEach(([group, rows], index) => {
    const y = top + 14 + 2 * LINE_HEIGHT * index, line = parent.append("g").attr("class", "at-risk");
    addText(line, 0, y, shortened(`At risk: ${labelOf(group)}`, x.range()[1]));
    const cells = rows.map(row => [x(row.time), (row.fewest < row.most ? "≈" : "") + plainNumber(row.estimate)]);
    for (const [middle, text] of apart(cells, x.range()[1] + PLOT.right)) addText(line, middle, y + LINE_HEIGHT, text, "middle");
  });
  return top + (groups.length && 6 + 2 * LINE_HEIGHT * groups.length);
}

/** A scale whose ticks are whole numbers. */
const wholeScale = domain => Object.assign(d3.scaleLinear().domain(domain), { isWhole: true });

/** After ten colors, lines differ in their dashes. */
const styleLine = (line, index) => line.attr("fill", "none").attr("stroke", color(index)).attr("stroke-width", 2)
  .attr("stroke-dasharray", [null, "6 3", "2 3"][Math.floor(index / 10) % 3]);

/** Returns its lower edge. */
function addLegend(parent, width, top, names) {
  let [x, y] = [0, top + 14];
  names.forEach((name, index) => {
    const label = shortened(name, width - 30), size = 26 + widthOf(label);
    if (x && x + size > width) [x, y] = [0, y + LINE_HEIGHT];
    styleLine(addRule(parent, x, y, x + 20, y, RULE), index);
    addText(parent, x + 26, y, label).attr("class", "legend");
    x += size + 16;
  });
  return y + 10;
}

/** A figure as a file of its own, with its title, on white. */
function svgOf(title, drawIn) {
  const svg = d3.create("svg").attr("font-family", "sans-serif").attr("font-size", 12), width = FILE_WIDTH + 2 * FILE_MARGIN;
  const ground = svg.append("rect").attr("fill", "white");
  const top = FILE_MARGIN + addLines(svg.append("g").attr("font-weight", "bold"), FILE_MARGIN, FILE_MARGIN, wrapped(title, FILE_WIDTH, true));
  const height = top + drawIn(svg.append("g").attr("transform", `translate(${FILE_MARGIN},${top})`), FILE_WIDTH) + FILE_MARGIN;
  svg.attr("width", width).attr("height", height).attr("viewBox", `0 0 ${width} ${height}`);
  ground.attr("width", width).attr("height", height);
  return new XMLSerializer().serializeToString(svg.node());
}

/**
 * Adds a figure that `fitFigures` draws.
 *
 * @param drawIn takes an SVG element and its width, and returns its height
 */
function addFigure(plots, title, file, drawIn) {
  const figure = plots.append("figure"), caption = figure.append("div").attr("class", "caption");
  caption.append("figcaption").text(title);
  addDownload(caption, title, `${file}.svg`, () => svgOf(title, drawIn));
  figure.append("svg").attr("role", "img").attr("aria-label", title);
  return figure.datum({ drawIn, width: 0 });
}

function fitFigures() {
  d3.selectAll("#results figure").each(function (figure) {
    if (!this.clientWidth || figure.width === (figure.width = this.clientWidth)) return;
    const svg = d3.select(this).select("svg").html("");
    svg.attr("height", figure.drawIn(svg, figure.width));
  });
}
