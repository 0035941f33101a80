// SPDX-License-Identifier: Apache-2.0
// Overlays the curves of the selected runs, and shows what differs. Names and metrics are only ever set as text.

const MOST_METRICS = 100;
const CURVE_HEIGHT = 300;
const PREVIEWED = 3;
const SELECTION_KEY = `runs selected at ${ROOT}`;

let chosenMetric = null;
/** By run id: its rounds, and when the run had ended as they were read. A resumed run ends again. */
const curves = new Map();
/** By run id: its settings and all its sites, which the list leaves out. */
const summaries = new Map();

/** The ids of the runs that the user has ticked. The tab keeps them through a reload. */
const selection = () => JSON.parse(sessionStorage.getItem(SELECTION_KEY)) ?? [];
const keepSelection = ids => sessionStorage.setItem(SELECTION_KEY, JSON.stringify(ids));

function chosenOf(runs) {
  const ids = new Set(selection());
  return runs.filter(run => ids.has(run.id));
}

/** Until the user ticks a run or searches for one, the page shows the newest that have started. */
function comparedOf(runs) {
  const chosen = chosenOf(runs);
  return chosen.length || d3.select("#search").property("value") ? chosen : runs.filter(run => run.startedAt).slice(-PREVIEWED);
}

/** It names the runs, because a search may hide them. */
function selectionText(runs) {
  const chosen = chosenOf(runs).map(run => run.id);
  return chosen.length ? `Selected for comparison: ${chosen.join(", ")}.` : "Select runs to compare them.";
}

const roundsOf = run => curves.get(run.id)?.rounds ?? [];

async function loadComparison(shown) {
  for (const run of shown.filter(each => each.task === "training")) {
    if (!summaries.get(run.id)?.released || !run.endedAt) summaries.set(run.id, await d3.json(`runs/${run.id}/summary`));
    if (!run.endedAt || curves.get(run.id)?.endedAt !== run.endedAt) {
      curves.set(run.id, { ...await d3.json(`runs/${run.id}/metrics`), endedAt: run.endedAt });
    }
  }
  await loadResults(shown);
}

/** What a run has used beside its code and settings. */
function inputsOf(run) {
  const ofSites = Object.entries(run.provenance ?? {}).flatMap(([site, used]) => Object.entries({
    release: used.release, ...used.packages, rows: used.rows, data: used.data?.slice(0, 12).concat(used.dataChanged ? " (changed)" : ""),
  }).map(([key, value]) => [`${site} ${key}`, value]));
  return { statistics: run.statistics, "server release": run.serverReleases?.join(", "), ...Object.fromEntries(ofSites) };
}

function drawDifferences(shown) {
  const facts = shown.map(run => new Map(Object.entries({
    app: run.app, code: run.code.slice(0, 12), from: run.from, sites: Object.keys(run.sites).join(", "), ...inputsOf(run),
    ...Object.fromEntries(Object.entries(run.tags ?? {}).map(([key, value]) => [`tag ${key}`, value || "yes"])), ...run.settings,
  })));
  const rows = [...new Set(facts.flatMap(each => [...each.keys()]))].filter(key => key !== "training.extra")
    .map(key => [key, ...facts.map(each => each.get(key) ?? "")]).filter(row => new Set(row.slice(1)).size > 1);
  const heading = rows.length ? ["", ...shown.map(run => `Run ${run.id}`)] : ["The code, settings and inputs are equal."];
  for (const [part, tag, data] of [["thead", "th", [heading]], ["tbody", "td", rows]]) {
    d3.select(`#differences ${part}`).selectAll("tr").data(data).join("tr")
      .selectAll(tag).data(row => row).join(tag).call(setText, cell => cell);
  }
}

function drawCurves(shown) {
  const reported = new Set(shown.flatMap(roundsOf).flatMap(round => Object.keys(round.metrics)));
  const preferred = [...shown.map(run => run.score?.metric), ...MEASURES.keys()];
  const names = [...new Set([...preferred.filter(name => reported.has(name)), ...reported])].slice(0, MOST_METRICS);
  const metric = names.includes(chosenMetric) ? chosenMetric : names[0];
  d3.select("#metrics").selectAll("button").data(names).join("button").text(name => name)
    .attr("aria-pressed", name => name === metric).on("click", (_, name) => { chosenMetric = name; draw(); });
  d3.select("#curves").property("hidden", !metric);
  d3.select("#curve-title").text(`${metric} by round`);

  const lines = shown.map(run => roundsOf(run).map(each => [each.round, each.metrics[metric]])
    .filter(([, value]) => Number.isFinite(value)));
  const lastOf = run => lastScore(roundsOf(run).map(each => scoreIn(each, metric)).filter(score => Number.isFinite(score.value)), run.rollbacks ?? []);
  const caveat = run => roundsOf(run).some(each => each.partialNetwork && Number.isFinite(each.metrics[metric]))
    ? " (includes partial networks)" : "";
  d3.select("#legend").selectAll("span").data(metric ? shown : []).join("span").attr("class", "key")
    .style("color", (_, i) => color(i))
    .text(run => `● Run ${run.id}${run.name ? ` (${run.name})` : ""}: ${lastOf(run) ? d3.format(".4~g")(lastOf(run).value) : "not reported"}${caveat(run)}`);

  const svg = d3.select("#curve").html("");
  const points = lines.flat();
  if (!points.length) return;
  const x = wholeScale(d3.extent(points, point => point[0])), y = d3.scaleLinear().domain(d3.extent(points, point => point[1])).nice();
  addAxes(svg.attr("height", CURVE_HEIGHT), d3.select("#curve-title").node().clientWidth, { x, y, xLabel: "round", height: CURVE_HEIGHT })
    .attr("fill", "none").attr("stroke-linecap", "round").selectAll("path").data(lines).join("path")
    .attr("class", "run").attr("stroke", (_, i) => color(i)).attr("stroke-width", line => line.length > 1 ? 2.5 : 8)
    .attr("d", d3.line(point => x(point[0]), point => y(point[1])));
}

const comparisonPanel = () => document.querySelector(":is(#curves, #different):not([hidden]), #results > *");

function drawComparison(shown) {
  const training = shown.filter(run => run.task === "training" && summaries.has(run.id));
  d3.select("#different").property("hidden", training.length < 2);
  drawDifferences(training.map(run => summaries.get(run.id)));
  drawCurves(training);
  drawResults(shown.filter(run => run.task !== "training"));
  d3.select("#to-comparison").property("disabled", !comparisonPanel());
}
