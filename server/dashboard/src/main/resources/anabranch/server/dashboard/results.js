// SPDX-License-Identifier: Apache-2.0
// The tables and plots of statistics and evaluation runs. Names are only ever set as text.

const MOST_CATEGORIES = 12;
const SECTIONS = {
  incidence: "Cumulative incidence at the last time", restricted_means: "Restricted means", at_risk: "Numbers at risk",
  marginal_effects: "Marginal effects", site_effects: "Effects by site", heterogeneity: "Tests of heterogeneity between the sites",
  meta_analysis: "Random-effects meta-analysis", term_tests: "Tests of terms", proportional_hazards: "Tests of proportional hazards",
  effective_sizes: "Effective sample sizes",
  balance: "Balance", overlap: "Overlap of the propensity scores", propensity_model: "Propensity model",
  imputed: "Imputed values", cross_validation: "Cross-validation", flow: "Flow of rows",
};
const P_VALUES = ["P>|z|", "P>|t|", "pvalue"];

/** By run id. */
const results = new Map();
let drawnResults = "";

const isDecoded = run => Boolean(results.get(run.id)?.sites);

async function loadResults(shown) {
  for (const run of shown.filter(each => each.task !== "training" && each.state === "FINISHED" && !each.resultError)) {
    if (!isDecoded(run)) results.set(run.id, await d3.json(`${ROOT}runs/${run.id}/result`));
  }
}

const cellText = value => typeof value === "number" ? d3.format(Math.abs(value) >= 100 ? ",.2~f" : ".4~g")(value) : value;
const pText = p => p < 0.001 ? "<0.001" : p.toFixed(3);
const pClause = p => p < 0.001 ? "p < 0.001" : `p = ${pText(p)}`;
const siteNames = sites => sites.length > MOST_SITES ? `${sites.length} sites` : sites.join(", ");
const columnsOf = rows => [...new Set(rows.flatMap(Object.keys))];

/** A phone shows only the first columns, so a ratio and its limits follow the row's name. */
function ratioFirst(columns) {
  const ratio = columns.slice(columns.indexOf("ratio low") - 1, columns.indexOf("ratio high") + 1);
  const first = ["site", columns[0], ...ratio, "condition"].filter(name => columns.includes(name));
  return ratio.length ? [...new Set([...first, ...columns])] : columns;
}

/** Returns its caption, which has room for a button. */
function addTable(section, title, rows, columns = ratioFirst(columnsOf(rows))) {
  const caption = section.append("div").attr("class", "caption");
  caption.append("h3").text(title);
  const table = section.append("div").attr("class", "table").attr("tabindex", 0)
    .attr("role", "region").attr("aria-label", title).append("table");
  const alignment = name => rows.some(row => typeof row[name] === "number") ? "number" : null, classes = columns.map(alignment);
  table.append("thead").append("tr").selectAll("th").data(columns).join("th").attr("scope", "col")
    .attr("class", (_, index) => classes[index]).text(name => name === "pvalue" ? "p" : name);
  table.append("tbody").selectAll("tr").data(rows).join("tr").selectAll("td")
    .data(row => columns.map(name => P_VALUES.includes(name) && typeof row[name] === "number" ? pText(row[name]) : cellText(row[name])))
    .join("td").attr("class", (_, index) => classes[index]).text(text => text);
  return caption;
}

function addHeading(section, run, title) {
  const caption = section.append("div").attr("class", "caption");
  caption.append("h2").text(`${run.entry ?? (globalThis.runPage ? "Result" : `Run ${run.id}`)}: ${title}`);
  addDownload(caption, `the whole result of run ${run.id}`, `run-${run.id}-result.json`, () => JSON.stringify(results.get(run.id)));
}

function addNotes(section, notes) {
  notes.forEach(note => section.append("p").attr("class", "note").text(note));
}

function addHistogram(plots, file, { column, edges, counts, below, above }) {
  const bins = counts.map((count, bin) => ({ count, low: edges[bin], high: edges[bin + 1] })).filter(bin => bin.count);
  const widthOfBin = bin => bin.high - bin.low;
  // The first interval of whole numbers begins at the lowest one, and would tower over the others.
  if (!below && bins.length > 1) bins[0].low = Math.min(bins[0].low, bins[0].high - widthOfBin(bins[1]));
  const isEven = !bins.length || d3.max(bins, widthOfBin) < 1.01 * d3.min(bins, widthOfBin);
  const heightOf = bin => isEven ? bin.count : bin.count / widthOfBin(bin);
  const outside = below + above ? ` (${plainNumber(below)} below and ${plainNumber(above)} above the bins)` : "";
  addFigure(plots, column + outside, file, (svg, width) => {
    const x = d3.scaleLinear().domain([bins[0]?.low ?? edges[0], bins.at(-1)?.high ?? edges.at(-1)]);
    const y = d3.scaleLinear().domain([0, d3.max(bins, heightOf) || 1]).nice();
    addAxes(svg, width, { x, y, xLabel: column, yLabel: isEven ? "rows" : "rows per unit", isCount: isEven })
      .attr("fill", MARK).selectAll("rect").data(bins).join("rect")
      .attr("x", bin => x(bin.low)).attr("width", bin => x(bin.high) - x(bin.low))
      .attr("y", bin => y(heightOf(bin))).attr("height", bin => y(0) - y(heightOf(bin)));
    return PLOT.height;
  });
}

const mergedName = merged => merged ? [...merged.categories, ...(merged.other ? ["(other)"] : [])].join(" or ") : "";
const countsOf = ({ categories, merged }) =>
  [...Object.entries(categories).filter(([, count]) => count !== null), ...merged ? [[mergedName(merged), merged.count]] : []];

function addCategories(plots, file, { column, categories, other, merged }) {
  const joined = mergedName(merged), all = d3.sort(countsOf({ categories, merged }), ([, count]) => -count);
  const rest = (other ?? 0) + d3.sum(all.slice(MOST_CATEGORIES), ([, count]) => count);
  const bars = all.slice(0, MOST_CATEGORIES);
  const remarks = [rest && `${plainNumber(rest)} in other categories`, merged && `merged: ${shortened(joined, FILE_WIDTH)}`].filter(Boolean);
  addFigure(plots, column + (remarks.length ? ` (${remarks.join("; ")})` : ""), file, (svg, width) => {
    const x = wholeScale([0, bars[0][1] || 1]).nice();
    const y = d3.scaleBand().domain(bars.map(([name]) => name).reverse()).padding(0.2);
    addAxes(svg, width, { x, y, xLabel: "rows" }).attr("fill", MARK).selectAll("rect").data(bars).join("rect")
      .attr("x", x(0)).attr("width", ([, count]) => x(count) - x(0))
      .attr("y", ([name]) => y(name)).attr("height", y.bandwidth());
    return PLOT.height;
  });
}

/** Adds the further tables that a result has. */
function addSections(section, run, result, suffix = "") {
  for (const [key, title] of Object.entries(SECTIONS).filter(([name]) => result[name]?.length)) {
    addDownload(addTable(section, title + suffix, result[key]), title + suffix, `run-${run.id}-${key}.csv`, () => csvOf(result[key]));
  }
}

/** As `suppressed` in the Python package. Other absent numbers are undefined, or have a note of their own. */
const isSuppressed = (column, name) => column[name] === null && column.count !== 0 && !column.other_unit
  && !("max_error" in column) && !(column.count === 1 && name === "std");

function addStatistics(section, run) {
  const { columns, sites, notes } = results.get(run.id);
  addHeading(section, run, `statistics${run.app ? ` of ${run.app}` : ""} at ${siteNames(sites)}`);
  addNotes(section, notes);
  const rows = columns.map(column =>
    Object.fromEntries(["column", "count", "missing", "mean", "std", "25%", "50%", "75%"].map(name => [name, column[name]])));
  const shown = rows.map((row, index) => Object.fromEntries(Object.entries(row)
    .map(([name, value]) => [name, isSuppressed(columns[index], name) ? "suppressed" : value])));
  addDownload(addTable(section, "Columns", shown), "Columns", `run-${run.id}-result.csv`, () => csvOf(rows));
  const counts = columns.filter(each => each.categories && each.count !== null).flatMap(each =>
    [...countsOf(each), ...each.other ? [["(other)", each.other]] : []].map(([category, rows]) => ({ column: each.column, category, rows })));
  if (counts.length) addDownload(addTable(section, "Categories", counts), "Categories", `run-${run.id}-categories.csv`, () => csvOf(counts));
  const plots = section.append("div").attr("class", "plots");
  columns.forEach((column, index) => {
    if (column.count !== null && (column.categories ?? column.counts)) (column.categories ? addCategories : addHistogram)(plots, `run-${run.id}-column-${index + 1}`, column);
  });
  addSections(section, run, results.get(run.id));
}

/** It is part of the title, so that a downloaded plot keeps it. Only releases up to 0.5 have grouped rows, at first without figures. */
function calibrationCaveat(all) {
  const grouped = all.filter(result => result.grouped?.length), largest = errorOf => d3.format(".2~g")(d3.max(grouped, errorOf));
  if (!grouped.length) return "";
  if (!grouped.every(result => result.usual_calibration_error)) return ". Sites have grouped rows, so it is approximate";
  return `. Sites have grouped rows, so a frequency can be off by about ${largest(result => result.usual_calibration_error)}`
    + `, and by ${largest(result => result.max_error.calibration)} in the worst case`;
}

/** The dataset follows the model, and a score has the name of its measure. */
function scoresOf({ row }) {
  const { model, dataset, score, ...rest } = Object.fromEntries(row);
  const named = Object.entries(rest).map(([name, value]) => [score ? name.replace(/ score$/, ` ${score}`) : name, value]);
  return { model, ...dataset && { dataset }, ...Object.fromEntries(named) };
}

function addEvaluations(section, evaluations) {
  const all = evaluations.map(run => results.get(run.id)), rows = all.map(scoresOf);
  const names = evaluations.map(run => run.entry ?? `Run ${run.id}`), file = `run-${evaluations.map(run => run.id).join("-")}`;
  if (globalThis.runPage || evaluations[0].entry) addHeading(section, evaluations[0], `evaluation at ${siteNames(all[0].sites)}`);
  else section.append("h2").text("Evaluation");
  addNotes(section, all.flatMap(result => result.notes));
  const byMeasure = columnsOf(rows).map(measure => ({ measure, ...Object.fromEntries(names.map((name, index) => [name, rows[index][measure]])) }));
  addDownload(addTable(section, "Scores", byMeasure), "Scores", `${file}-result.csv`, () => csvOf(rows));
  const plots = section.append("div").attr("class", "plots");
  for (const [key, title, xLabel, yLabel] of [
    ["roc", "Pooled ROC curve", "false positive rate", "true positive rate"],
    ["calibration", `Pooled calibration by risk group${calibrationCaveat(all)}`, "mean predicted probability", "observed frequency"],
  ]) {
    const lines = all.map(result => result[key]);
    if (!lines.flat().length) continue;
    addFigure(plots, title, `${file}-${key}`, (svg, width) => {
      const x = d3.scaleLinear().domain([0, d3.max(lines.flat(2)) || 1]).nice(), y = x.copy(), top = x.domain()[1];
      const square = squareAxes(width), plot = addAxes(svg, width, { x, y, xLabel, yLabel, ...square });
      const line = d3.line(point => x(point[0]), point => y(point[1]));
      addRule(plot, x(0), y(0), x(top), y(top), RULE);
      // Round ends show a curve that has a single point.
      lines.forEach((points, index) => styleLine(plot.append("path").attr("class", key).attr("d", line(points)), index)
        .attr("stroke-linecap", points.length === 1 ? "round" : null));
      const auc = index => key === "roc" && all[index].auc != null ? `AUC ${all[index].auc.toFixed(3)}, ` : "";
      return addLegend(svg, width, square.height, rows.map((row, index) => `${names[index]}: ${auc(index)}model ${row.model}`));
    });
  }
  evaluations.forEach((run, index) => addSections(section, run, all[index], evaluations.length > 1 ? ` in run ${run.id}` : ""));
}

function pendingText({ id }) {
  const { problem } = results.get(id);
  return problem ? `The result of run ${id} is not decoded, because ${problem}. To see it here, run: anabranch run show ${id}`
    : `Decoding the result of run ${id} …`;
}

function drawResults(shown) {
  const errorOf = run => missingResult(run) ?? results.get(run.id)?.error;
  const ready = shown.filter(run => isDecoded(run) && !errorOf(run));
  // A run's own page begins with its error.
  const messages = shown.filter(run => errorOf(run) ? !globalThis.runPage : results.has(run.id) && !isDecoded(run))
    .map(run => errorOf(run) ? `Run ${run.id} has no result: ${errorOf(run)}` : pendingText(run));
  // Drawing again would reset the tables' scroll positions.
  if (drawnResults !== (drawnResults = JSON.stringify([ready.map(run => run.id), messages]))) {
    const parent = d3.select("#results").html("");
    messages.forEach(message => parent.append("section").text(message));
    const evaluations = ready.filter(run => run.task === "evaluation");
    if (evaluations.length) addEvaluations(parent.append("section"), evaluations);
    ready.filter(run => run.task === "statistics").forEach(run => addStatistics(parent.append("section"), run));
    ready.filter(run => run.task === "analysis")
      .forEach(run => results.get(run.id).kind === "study" ? addStudy(parent, run) : addAnalysis(parent.append("section"), run));
  }
  fitFigures();
}
