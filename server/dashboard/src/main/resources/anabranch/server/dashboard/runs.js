// SPDX-License-Identifier: Apache-2.0
// Names, metrics and errors come from sites: they are only ever set as text.

const PREFERRED = ["heldOutAuc", "heldOutAccuracy", "heldOutScore", "heldOutLoss", "accuracy", "loss"];
const REFRESH_MILLIS = 2000;
const PRESELECTED = 3;
const MOST_METRICS = 100;

let runs = [];
let chosenMetric = null;
/** Null until the user selects a run; until then the newest runs that have started are shown. */
let selection = null;
/** By run id: its rounds, and when the run had ended as they were read. A resumed run ends again. */
const curves = new Map();

const selected = () => selection
  ? runs.filter(run => selection.has(run.id)) : runs.filter(run => run.startedAt).slice(-PRESELECTED);
const roundsOf = run => curves.get(run.id)?.rounds ?? [];
const isSuspended = run => run.state === "FAILED" && Boolean(run.resumableUntil);
const color = index => d3.schemeTableau10[index % 10];

function details(run) {
  const reason = run.problem || run.reason;
  const failed = Object.entries(run.sites).filter(([, site]) => site.state === "failed" && !reason.includes(site.detail));
  const errors = d3.groups(failed, ([, site]) => site.detail)
    .map(([detail, sites]) => `${sites.map(([name]) => name).join(", ")} failed: ${detail}`);
  const hint = isSuspended(run) && `'anabranch run resume ${run.id}' continues it until ${run.resumableUntil}`;
  return [reason, ...errors, hint].filter(Boolean).join("; ");
}

function toggle(event, run) {
  selection = new Set(selected().map(each => each.id));
  selection[event.target.checked ? "add" : "delete"](run.id);
  refresh();
}

function drawList(shown) {
  const rows = d3.select("#list tbody").selectAll("tr").data(d3.reverse(runs), run => run.id)
    .join(enter => enter.append("tr").html('<td><label><input type="checkbox"><b></b></label></td>'))
    .classed("bad", run => run.state === "FAILED");
  rows.select("b").text(run => run.id);
  rows.select("input").property("checked", run => shown.includes(run)).on("change", toggle);
  rows.selectAll("td:not(:first-child)").data(run => [
    run.task, run.app, run.task === "statistics" ? "" : run.code.slice(0, 12),
    isSuspended(run) ? "suspended" : run.state.toLowerCase(), run.result?.version ?? roundsOf(run).at(-1)?.modelVersion,
    new Date(run.submittedAt).toLocaleString(), details(run),
  ]).join("td").text(cell => cell);
}

function drawDifferences(shown) {
  const facts = shown.map(run => new Map(Object.entries({
    app: run.app, code: run.code.slice(0, 12), from: run.from, sites: Object.keys(run.sites).join(", "), ...run.settings,
  })));
  const rows = [...new Set(facts.flatMap(each => [...each.keys()]))].filter(key => key !== "training.extra")
    .map(key => [key, ...facts.map(each => each.get(key) ?? "")]).filter(row => new Set(row.slice(1)).size > 1);
  const heading = rows.length ? ["", ...shown.map(run => `Run ${run.id}`)]
    : [shown.length > 1 ? "The code and settings are equal." : "Select two or more runs."];
  for (const [part, tag, data] of [["thead", "th", [heading]], ["tbody", "td", rows]]) {
    d3.select(`#differences ${part}`).selectAll("tr").data(data).join("tr")
      .selectAll(tag).data(row => row).join(tag).text(cell => cell);
  }
}

function drawCurves(shown) {
  const reported = new Set(shown.flatMap(roundsOf).flatMap(round => Object.keys(round.metrics)));
  const names = [...new Set([...PREFERRED.filter(name => reported.has(name)), ...reported])].slice(0, MOST_METRICS);
  const metric = names.includes(chosenMetric) ? chosenMetric : names[0];
  d3.select("#metrics").selectAll("button").data(names).join("button").text(name => name)
    .attr("aria-pressed", name => name === metric).on("click", (_, name) => { chosenMetric = name; draw(); });
  d3.select("#curve-title").text(metric ? `${metric} by round` : "The selected runs have no metrics yet");

  const lines = shown.map(run => roundsOf(run).map(each => [each.round, each.metrics[metric]])
    .filter(([, value]) => Number.isFinite(value)));
  d3.select("#legend").selectAll("span").data(metric ? shown : []).join("span").attr("class", "key")
    .style("color", (_, i) => color(i))
    .text((run, i) => `● Run ${run.id}: ${lines[i].length ? d3.format(".4~g")(lines[i].at(-1)[1]) : "not reported"}`);

  const svg = d3.select("#curve").html("");
  const points = lines.flat();
  if (!points.length) return;
  const width = d3.select("#curve-title").node().clientWidth, height = 300, left = 50, bottom = 24;
  const x = d3.scaleLinear(d3.extent(points, point => point[0]), [left, width - 10]);
  const y = d3.scaleLinear(d3.extent(points, point => point[1]), [height - bottom, 8]).nice();
  svg.attr("height", height);
  svg.append("g").attr("transform", `translate(0,${height - bottom})`)
    .call(d3.axisBottom(x).tickValues(x.ticks(width / 80).filter(Number.isInteger)).tickFormat(d3.format("d")));
  svg.append("g").attr("transform", `translate(${left},0)`).call(d3.axisLeft(y).ticks(5).tickSize(left + 10 - width));
  svg.append("g").attr("fill", "none").attr("stroke-linecap", "round").selectAll("path").data(lines).join("path")
    .attr("class", "run").attr("stroke", (_, i) => color(i)).attr("stroke-width", line => line.length > 1 ? 2.5 : 8)
    .attr("d", d3.line(point => x(point[0]), point => y(point[1])));
}

function draw() {
  d3.select("main").property("hidden", !runs.length);
  const shown = selected();
  drawList(shown);
  const training = shown.filter(run => run.task === "training");
  d3.selectAll(".training").property("hidden", !training.length);
  drawDifferences(training);
  drawCurves(training);
  drawResults(shown.filter(run => run.task !== "training"));
}

async function refresh() {
  try {
    runs = (await d3.json("runs/list")).runs;
    for (const run of new Set([...selected(), ...runs.filter(each => each.state === "RUNNING")])) {
      if (!run.endedAt || curves.get(run.id)?.endedAt !== run.endedAt) {
        curves.set(run.id, { ...await d3.json(`runs/${run.id}/metrics`), endedAt: run.endedAt });
      }
    }
    await loadResults(selected());
    d3.select("#note").text(runs.length ? "" : "There are no runs yet. Start one with: anabranch run submit APP");
  } catch (problem) {
    d3.select("#note").text(problem instanceof MissingToken ? problem.message : "The server does not answer.");
  }
  draw();
}

addEventListener("resize", draw);
(async function follow() {
  await refresh();
  setTimeout(follow, REFRESH_MILLIS);
})();
