// SPDX-License-Identifier: Apache-2.0
// The results of analysis runs. It uses the helpers of results.js.

const hasValue = row => row.survival !== null;

/** A row's value holds until the next row, also if that one has no value. */
const untilGaps = rows => rows.flatMap((row, index) =>
  !hasValue(row) && hasValue(rows[index - 1]) ? [{ ...rows[index - 1], time: row.time }, row] : [row]);

/** The last row with a value before each gap, and the first one after it. */
const gapsOf = rows => d3.pairs(d3.range(rows.length).filter(index => hasValue(rows[index])))
  .filter(([before, after]) => after > before + 1).map(pair => pair.map(index => rows[index]));

/** As [name, rows]. With competing events, each cause's incidence takes the place of the survival. */
function curvesOf({ table, analysis, incidence }) {
  const groups = d3.groups(table, row => row.group).map(([name, rows]) => [analysis.group ? `${analysis.group} = ${name}` : name, rows]);
  if (!incidence) return groups.map(([name, rows]) => [name, [{ time: 0, survival: 1, low: 1, high: 1 }, ...rows]]);
  return d3.cross(groups, new Set(incidence.map(row => row.cause)), ([name, rows], cause) => [`${cause}, ${name}`, [
    { time: 0, survival: 0, low: 0, high: 0 },
    ...rows.map(row => ({ time: row.time, survival: row[`incidence of ${cause}`], low: row[`low of ${cause}`], high: row[`high of ${cause}`] }))]]);
}

function addSurvival(plots, id, result) {
  const { table, analysis, title, incidence } = result, groups = curvesOf(result).filter(([, rows]) => rows.slice(1).some(hasValue));
  if (!groups.length) return;
  const gaps = groups.some(([, rows]) => gapsOf(rows).length) ? ". A thin line crosses times without a value" : "";
  const interpolated = table.some(row => row.interpolated) ? ", interpolated between counts" : "";
  const figure = addFigure(plots, `${title}${interpolated}, with 95% intervals${gaps}`, `run-${id}-survival`, (svg, width) => {
    const x = d3.scaleLinear().domain([0, d3.max(table, row => row.time) || 1]), y = d3.scaleLinear();
    const height = Math.max(PLOT.height, Math.round(width / 2));
    const plot = addAxes(svg, width, { x, y, height, xLabel: analysis.time, yLabel: incidence ? "cumulative incidence" : "probability of survival" });
    const band = d3.area(row => x(row.time), row => y(row.low), row => y(row.high)).defined(hasValue).curve(d3.curveStepAfter);
    const line = d3.line(row => x(row.time), row => y(row.survival)).defined(hasValue).curve(d3.curveStepAfter);
    const straight = d3.line(row => x(row.time), row => y(row.survival));
    groups.forEach(([, rows], index) => {
      plot.append("path").attr("d", band(untilGaps(rows))).attr("fill", color(index)).attr("opacity", 0.2);
      styleLine(plot.append("path").attr("class", "survival").attr("d", line(untilGaps(rows))), index);
      plot.append("path").attr("class", "gaps").attr("d", gapsOf(rows).map(straight).join(""))
        .attr("fill", "none").attr("stroke", color(index)).attr("stroke-width", 0.5);
    });
    const end = analysis.group || incidence ? addLegend(svg, width, height, groups.map(([name]) => name)) : height;
    return addAtRisk(svg, x, end, result.at_risk ?? [], name => analysis.group ? `${analysis.group} = ${name}` : name);
  }).attr("class", "large");
  addDownload(figure.select(".caption"), "the curves", `run-${id}-result.csv`, () => csvOf(table));
}

const SMDS = ["SMD", "weighted SMD"], BALANCED = 0.1;

function addBalance(plots, id, balance) {
  const rows = d3.sort(balance.filter(row => SMDS.every(key => row[key] !== null)), row => Math.abs(row.SMD));
  if (!rows.length) return;
  addFigure(plots, "Balance before and after weighting", `run-${id}-balance`, (svg, width) => {
    const most = d3.max(rows, row => d3.max(SMDS, key => Math.abs(row[key])));
    const x = d3.scaleLinear().domain([0, Math.max(BALANCED, most)]).nice(), y = d3.scaleBand().domain(rows.map(row => row.variable));
    const height = PLOT.top + PLOT.bottom + LINE_HEIGHT * rows.length;
    const plot = addAxes(svg, width, { x, y, height, xLabel: "absolute standardized mean difference" });
    addRule(plot, x(BALANCED), PLOT.top, x(BALANCED), height - PLOT.bottom, RULE);
    SMDS.forEach((key, index) => plot.append("g").attr("fill", color(index)).selectAll("circle").data(rows).join("circle")
      .attr("cx", row => x(Math.abs(row[key]))).attr("cy", row => y(row.variable) + y.bandwidth() / 2).attr("r", 4));
    return addLegend(svg, width, height, ["without weights", "with weights"]);
  }).attr("class", "large");
}

function addOverlap(plots, id, overlap) {
  const groups = d3.groups(overlap, row => row.group).map(([name, bins]) => [name, bins.flatMap(bin =>
    [bin.from, bin.to].map(score => [score, bin.rows / d3.sum(bins, each => each.rows) / (bin.to - bin.from)]))]);
  addFigure(plots, "Overlap of the propensity scores", `run-${id}-overlap`, (svg, width) => {
    const x = d3.scaleLinear(), y = d3.scaleLinear().domain([0, d3.max(groups.flatMap(([, points]) => points), point => point[1])]).nice();
    const plot = addAxes(svg, width, { x, y, xLabel: "propensity score", yLabel: "density" });
    groups.forEach(([, points], index) => styleLine(plot.append("path"), index).attr("fill", color(index)).attr("fill-opacity", 0.2)
      .attr("d", d3.line(point => x(point[0]), point => y(point[1]))([[0, 0], ...points, [1, 0]])));
    return addLegend(svg, width, PLOT.height, groups.map(([name]) => name));
  }).attr("class", "large");
}

function addLosses(plots, id, losses) {
  addFigure(plots, "Pooled loss on the held-out rows", `run-${id}-losses`, (svg, width) => {
    const x = wholeScale([1, Math.max(2, losses.length)]), y = d3.scaleLinear().domain(d3.extent(losses)).nice();
    addAxes(svg, width, { x, y, xLabel: "round of boosting", yLabel: "loss" }).append("path")
      .attr("d", d3.line((_, index) => x(index + 1), y)(losses)).attr("fill", "none").attr("stroke", MARK).attr("stroke-width", 2);
    return PLOT.height;
  }).attr("class", "large");
}

const APPROXIMATE_TESTS = "the tests of proportional hazards of this result are not shown, because release 0.5 "
  + "used an approximation that misses clear violations: submit the analysis again";

/** The server sends a result as it was stored. The Python package corrects older ones in the same way. */
function currentForm(stored) {
  if (stored.version > 4 || !["glm", "cox"].includes(stored.analysis.kind)) return stored;
  const { proportional_hazards: approximate, ...result } = withConditions(stored);
  return approximate ? { ...result, notes: [...result.notes, APPROXIMATE_TESTS] } : result;
}

// Only the Python package can tell which warnings a result that release 0.4 has stored is missing.
function notesOf({ version, notes }, id) {
  const older = `Release 0.4 stored this result. 'anabranch run show ${id}' warns of any known fault that affects it.`;
  return [...notes.map(note => `Warning: ${note}`), ...(version ? [] : [older])];
}

/** The stored text of a log-rank test can have a p-value of 0. */
function factsOf({ facts, logrank }) {
  const test = logrank && `χ² = ${cellText(logrank.statistic)} with ${logrank.df} df, ${pClause(logrank.pvalue)}`;
  return facts.filter(([, value]) => value !== null)
    .map(([name, value]) => [name, test && name === "log-rank test" ? test : cellText(value)]);
}

const LAST_VALUES = new Map([["median", "last survival"], ["median low", "last low"], ["median high", "last high"]]);

// A curve can also pass one half at a time at which it has no value.
const absentText = (row, name) => !LAST_VALUES.has(name) || row["last survival"] === null
  || row[LAST_VALUES.get(name)] <= 0.5 ? "not shown" : `not reached by ${cellText(row["last time"])}`;

const medians = ({ overview }) => overview.map(row => Object.fromEntries(
  Object.entries(row).map(([name, value]) => [name, value ?? (row.rows ? absentText(row, name) : null)])));

const MAIN_TABLES = new Map([
  ["glm", "Coefficients"], ["cox", "Coefficients"], ["kaplan-meier", "Medians"], ["table1", "Table 1"],
  ["boosting", "Importance of the features"],
]);

function addAnalysis(section, run) {
  const result = currentForm(results.get(run.id)), { analysis: { kind }, sites } = result;
  results.set(run.id, result);  // the download of the whole result reads it there
  addHeading(section, run, `${result.title} at ${siteNames(sites)}`);
  addNotes(section, notesOf(result, run.id));
  fillTerms(section.append("dl").attr("class", "terms"), factsOf(result));
  const plots = section.append("div").attr("class", "plots");
  if (kind === "kaplan-meier") addSurvival(plots, run.id, result);
  if (result.fit.covariance) addForest(plots, run.id, result);
  if (result.balance) addBalance(plots, run.id, result.balance);
  if (result.overlap?.length) addOverlap(plots, run.id, result.overlap);
  if (result.fit.losses?.length) addLosses(plots, run.id, result.fit.losses);

  const caption = addTable(section, MAIN_TABLES.get(kind) ?? "Values", kind === "kaplan-meier" ? medians(result) : result.overview ?? result.table);
  if (kind === "kaplan-meier") addDownload(caption, "Medians", `run-${run.id}-medians.csv`, () => csvOf(medians(result)));
  // The file has the whole table, as that of 'anabranch run export' has.
  else addDownload(caption, "the main table", `run-${run.id}-result.csv`, () => csvOf(result.table));
  if (result.site_effects?.some(row => !row.effect.startsWith(SITE))) {
    section.append("p").text(`The coefficient of a term that is also in a product with ${SITE} is that of the first site alone.`);
  }
  addSections(section, run, result);
}
