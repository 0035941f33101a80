// SPDX-License-Identifier: Apache-2.0
// The home page, with its table of runs. Names, tags and errors are only ever set as text.

const REFRESH_MILLIS = 2000;
const PAGE_ROWS = 50;

const formatScore = d3.format(".4~g");
const metricOf = run => run.pooledAuc === undefined ? run.score?.metric : "pooled AUC";
const scoreOf = (run, which) => run.pooledAuc ?? run.score?.[which].value;

const versionOf = run => run.result?.version ?? run.version;
const detailsOf = run => details(run) || run.resultTitle;

function scoreColumn(title, which) {
  return {
    title, minor: which === "last", descending: true,
    text: run => metricOf(run) && formatScore(scoreOf(run, which)),
    note: run => run.score?.[which].version == null ? metricOf(run) : `${run.score.metric}, version ${run.score[which].version}`,
    // Scores of different metrics cannot be compared. Within a metric, descending puts the best first.
    group: metricOf,
    key: run => metricOf(run) && scoreOf(run, which) * (run.score?.lowerIsBetter ? -1 : 1),
  };
}

/** A cell has a text and a note below it. The first two columns hold a checkbox and a link. */
const COLUMNS = [
  { title: "Run", text: run => run.id, descending: true },
  { title: "Name", text: nameOf, note: run => tagsOf(run).join(" · ") },
  { title: "State", text: stateOf, note: run => missingResult(run) && "no result" },
  scoreColumn("Best", "best"),
  scoreColumn("Last", "last"),
  { title: "Version", minor: true, descending: true, text: run => run.task === "training" ? versionOf(run) : null,
    note: run => run.rollbacks?.filter(each => each.version === versionOf(run)).map(each => `restored from ${restoredName(each)}`)[0] },
  { title: "App", minor: true, text: run => run.app,
    note: run => [run.task, hasCode(run) && run.code.slice(0, 12)].filter(Boolean).join(" ") },
  { title: "Submitted", minor: true, descending: true, key: run => Date.parse(run.submittedAt),
    text: run => dateAndTime(run.submittedAt),
    note: run => run.submitter === "operator" ? "" : `by ${run.submitter}` },
  { title: "Details", text: detailsOf },
];

let overview = { runs: [], sites: [] };
let order = { column: COLUMNS[0], descending: true };
let rowLimit = PAGE_ROWS;

const selected = () => comparedOf(overview.runs);

function select(ids) {
  keepSelection(ids);
  draw();
  loadComparison(selected()).then(draw, showProblem);
}

function toggle({ target }, run) {
  const others = selection().filter(id => id !== run.id);
  select(target.checked ? [...others, run.id] : others);
}

/** The runs that have every word of the search, in the chosen order. Those without a value come last. */
function listed() {
  const words = d3.select("#search").property("value").toLowerCase().split(/\s+/).filter(Boolean);
  const matches = run => {
    const text = [run.id, nameOf(run), ...tagsOf(run), stateOf(run), run.app, run.task, run.submitter, run.code.slice(0, 12),
      detailsOf(run), missingResult(run) && "no result"].join(" ").toLowerCase();
    return words.every(word => text.includes(word));
  };
  const { text, key = text, group = () => "" } = order.column;
  const collator = new Intl.Collator([], { numeric: true });
  const compare = (a, b) => typeof a === "string" ? collator.compare(a, b) : a - b;
  return overview.runs.filter(run => !words.length || matches(run)).map(run => ({ run, value: key(run) ?? "" }))
    .sort((a, b) => (a.value === "") - (b.value === "") || d3.ascending(group(a.run), group(b.run))
      || compare(a.value, b.value) * (order.descending ? -1 : 1) || b.run.id - a.run.id)
    .map(({ run }) => run);
}

function sortBy(event, column) {
  order = { column, descending: order.column === column ? !order.descending : Boolean(column.descending) };
  drawList();
}

function drawList() {
  const unused = COLUMNS.filter(column => !overview.runs.some(run => (column.text(run) ?? "") !== ""));
  d3.select("#list thead tr").selectChildren().data(COLUMNS)
    .join(enter => enter.append("th").attr("scope", "col").classed("minor", column => column.minor)
      .call(cells => cells.append("button").text(column => column.title).on("click", sortBy)))
    .property("hidden", column => unused.includes(column))
    .attr("aria-sort", column => column !== order.column ? null : order.descending ? "descending" : "ascending");

  const all = listed(), shown = chosenOf(overview.runs);
  const rows = d3.select("#list tbody").selectChildren().data(all.slice(0, rowLimit), run => run.id)
    .join(enter => enter.append("tr").html('<td><label><input type="checkbox"><span></span></label></td>'
      + '<td><a></a><small></small></td>'
      + COLUMNS.slice(2).map(({ minor }) => `<td${minor ? ' class="minor"' : ""}><span></span><small></small></td>`).join("")));
  rows.select("input").property("checked", run => shown.includes(run)).on("change", toggle);
  rows.select("a").attr("href", run => pageOf(run.id));
  COLUMNS.forEach((column, i) => {
    const cells = rows.select(`td:nth-child(${i + 1})`).property("hidden", unused.includes(column));
    setText(cells.select("span, a"), column.text);
    setText(cells.select("small"), column.note);
  });
  rows.select("td:nth-child(3) span").attr("class", run => `dot ${toneOf(run)}`);
  // The style sheet shortens long texts.
  rows.select("td:nth-child(2)").attr("title", run => [run.name, ...tagsOf(run)].filter(Boolean).join("\n") || null);
  rows.select("td:last-child").attr("title", detailsOf);

  setText(d3.select("#run-counts"), !overview.runs.length ? "There are no runs yet. Start one with: anabranch run submit APP"
    : `Showing ${rows.size()} of ${all.length} ${all.length < overview.runs.length ? "matching " : ""}runs. `
      + selectionText(overview.runs));
  d3.select("#list").property("hidden", !all.length);
  d3.select("#more").property("hidden", all.length <= rowLimit);
  d3.select("#clear").property("disabled", !shown.length);
}

function draw() {
  drawWaiting(overview.runs);
  drawSites(overview.sites, overview.runs, overview.sitesProblem);
  drawList();
  drawComparison(selected());
}

/** A link to an anchor would replace the token. */
function goTo(panel) {
  d3.select(panel).attr("tabindex", -1).node().focus({ preventScroll: true });
  panel.scrollIntoView();
}

function showProblem(problem) {
  setText(d3.select("#note"), problem instanceof MissingToken ? problem.message
    : problem instanceof Refusal ? `The server reports: ${problem.message}` : "The server does not answer, so this page is out of date.");
}

/** Clients may train a published model beside the runs. */
async function linkFederation() {
  const link = d3.select("#federation").attr("href", `federation${location.hash}`);
  if (link.property("hidden")) link.property("hidden", !(await d3.json(`state/${Number.MAX_SAFE_INTEGER}`)).now);
}

async function refresh() {
  try {
    overview = await d3.json("runs/overview");
    d3.select("main").property("hidden", false);
    draw();
    await loadComparison(selected());
    drawComparison(selected());
    await linkFederation();
    setText(d3.select("#note"), "");
  } catch (problem) {
    showProblem(problem);
  }
  setTimeout(refresh, REFRESH_MILLIS);
}

d3.select("#search").on("input", () => { rowLimit = PAGE_ROWS; draw(); });
d3.select("#more").on("click", () => { rowLimit += PAGE_ROWS; drawList(); });
d3.select("#clear").on("click", () => select([]));
d3.select("#to-sites").on("click", () => goTo(document.querySelector("#site-list")));
d3.select("#to-comparison").on("click", () => goTo(comparisonPanel()));
addEventListener("resize", draw);
refresh();
