// SPDX-License-Identifier: Apache-2.0
// The tables and plots of statistics and evaluation runs. Names are only ever set as text.

const PLOT = { width: 340, height: 240, left: 52, bottom: 38 };
const MOST_CATEGORIES = 12;
const SECTIONS = {
  site_effects: "Effects by site", heterogeneity: "Tests of heterogeneity between the sites",
  proportional_hazards: "Tests of proportional hazards", flow: "Flow of rows",
};

/** By run id. */
const results = new Map();
let drawnResults = "";

async function loadResults(shown) {
  for (const run of shown.filter(each => each.task !== "training" && each.state === "FINISHED")) {
    if (!results.get(run.id)?.sites) results.set(run.id, await d3.json(`${ROOT}runs/${run.id}/result`));
  }
}

const cellText = value => typeof value === "number" ? d3.format(Math.abs(value) >= 100 ? ",.2~f" : ".4~g")(value) : value;

function addTable(section, rows, columns) {
  const table = section.append("div").attr("class", "table").attr("tabindex", 0).append("table");
  table.append("thead").append("tr").selectAll("th").data(columns).join("th").text(name => name);
  table.append("tbody").selectAll("tr").data(rows).join("tr")
    .selectAll("td").data(row => columns.map(name => row[name])).join("td").text(cellText);
}

/** Adds a figure with axes for these scales, and returns the group to draw in. */
function addPlot(plots, title, x, y, xLabel) {
  const { width, height, left, bottom } = PLOT;
  const figure = plots.append("figure");
  figure.append("figcaption").text(title);
  const svg = figure.append("svg").attr("viewBox", [0, 0, width, height]).attr("role", "img").attr("aria-label", title);
  x.range([left, width - 10]);
  y.range([height - bottom, 8]);
  svg.append("g").attr("transform", `translate(0,${height - bottom})`).call(d3.axisBottom(x).ticks(4, d3.max(x.domain(), Math.abs) >= 1e4 ? "~s" : undefined));
  svg.append("g").attr("transform", `translate(${left},0)`).call(d3.axisLeft(y).ticks(4));
  svg.append("text").attr("x", (left + width) / 2).attr("y", height - 4).attr("text-anchor", "middle")
    .attr("fill", "currentColor").text(xLabel);
  return svg.append("g").style("fill", "var(--river)");
}

function addHistogram(plots, { column, edges, counts, below, above }) {
  const [first, last] = d3.extent(d3.range(counts.length).filter(bin => counts[bin]));
  const x = d3.scaleLinear().domain([edges[first ?? 0], edges[(last ?? counts.length - 1) + 1]]);
  const y = d3.scaleLinear().domain([0, d3.max(counts) || 1]).nice();
  addPlot(plots, column, x, y, below + above ? `${below} below and ${above} above the bins` : "")
    .selectAll("rect").data(d3.range(counts.length).filter(bin => counts[bin])).join("rect")
    .attr("x", bin => x(edges[bin])).attr("width", bin => x(edges[bin + 1]) - x(edges[bin]))
    .attr("y", bin => y(counts[bin])).attr("height", bin => y(0) - y(counts[bin]));
}

function addCategories(plots, { column, categories, other }) {
  const all = d3.sort(Object.entries(categories), ([, count]) => -count);
  const rest = other + d3.sum(all.slice(MOST_CATEGORIES), ([, count]) => count);
  const bars = all.slice(0, MOST_CATEGORIES);
  const x = d3.scaleLinear().domain([0, bars[0][1] || 1]).nice();
  const y = d3.scaleBand().domain(bars.map(([name]) => name).reverse()).padding(0.2);
  addPlot(plots, column, x, y, rest ? `${rest} in other categories` : "").selectAll("rect").data(bars).join("rect")
    .attr("x", x(0)).attr("width", ([, count]) => x(count) - x(0))
    .attr("y", ([name]) => y(name)).attr("height", y.bandwidth());
}

/** Adds the further tables that a result has. */
function addSections(section, result) {
  for (const [key, title] of Object.entries(SECTIONS).filter(([name]) => result[name])) {
    section.append("h3").text(title);
    addTable(section, result[key], Object.keys(result[key][0]));
  }
}

function addStatistics(section, run) {
  const { columns, sites, notes } = results.get(run.id);
  section.append("h2").text(`Run ${run.id}: statistics of ${run.app} at ${sites.join(", ")}`);
  addTable(section, columns, ["column", "count", "missing", "mean", "std", "25%", "50%", "75%"]);
  section.selectAll("p").data(notes).join("p").text(note => note);
  const plots = section.append("div").attr("class", "plots");
  columns.forEach(column => (column.categories ? addCategories : addHistogram)(plots, column));
  addSections(section, results.get(run.id));
}

function addEvaluations(section, evaluations) {
  const all = evaluations.map(run => results.get(run.id));
  const rows = all.map(result => Object.fromEntries(result.row));
  section.append("h2").text("Evaluation");
  addTable(section, rows, [...new Set(all.flatMap(result => result.row.map(([name]) => name)))]);
  section.selectAll("p").data(all.flatMap(result => result.notes)).join("p").text(note => note);
  const plots = section.append("div").attr("class", "plots");
  for (const [key, title, xLabel] of [
    ["roc", "Pooled ROC curve: true positive rate", "false positive rate"],
    ["calibration", "Pooled calibration by decile: observed frequency", "mean predicted probability"],
  ]) {
    const lines = all.map(result => result[key]);
    if (!lines.flat().length) continue;
    const x = d3.scaleLinear().domain([0, d3.max(lines.flat(2))]).nice(), y = x.copy(), top = x.domain()[1];
    const line = d3.line(point => x(point[0]), point => y(point[1]));
    const plot = addPlot(plots, title, x, y, xLabel).style("fill", "none").attr("stroke-width", 2);
    plot.append("path").attr("d", line([[0, 0], [top, top]])).style("stroke", "var(--line)");
    plot.selectAll(`.${key}`).data(lines).join("path").attr("class", key).attr("d", line).attr("stroke", (_, i) => color(i));
  }
  section.append("p").selectAll("span").data(rows).join("span").attr("class", "key")
    .style("color", (_, i) => color(i)).text(row => `● Model ${row.model}`);
}

function pendingText({ id }) {
  const { problem } = results.get(id);
  return problem ? `The result of run ${id} is not decoded, because ${problem}. To see it here, run: anabranch run show ${id}`
    : `Decoding the result of run ${id} …`;
}

function drawResults(shown) {
  const ready = shown.filter(run => results.get(run.id)?.sites);
  const unread = shown.filter(run => results.has(run.id) && !ready.includes(run));
  // Drawing again would reset the tables' scroll positions.
  if (drawnResults === (drawnResults = JSON.stringify([ready.map(run => run.id), unread.map(pendingText)]))) return;
  const parent = d3.select("#results").html("");
  const evaluations = ready.filter(run => run.task === "evaluation");
  if (evaluations.length) addEvaluations(parent.append("section"), evaluations);
  ready.filter(run => run.task === "statistics").forEach(run => addStatistics(parent.append("section"), run));
  ready.filter(run => run.task === "analysis").forEach(run => addAnalysis(parent.append("section"), run));
  unread.forEach(run => parent.append("p").text(pendingText(run)));
}
