// SPDX-License-Identifier: Apache-2.0
// The tables, forest plots and survival curves of analysis runs. It uses the helpers of results.js.

const FOREST = { width: 640, row: 22, names: 200, bottom: 40 };
const LONGEST_TERM = 30;

function addForest(plots, { table, ratio }) {
  const [middle, low, high] = ratio ? [ratio, "ratio low", "ratio high"] : ["coef", "[0.025", "0.975]"];
  const isDrawable = value => value !== null && (!ratio || value > 0);
  const terms = table.filter(row => row.term !== "Intercept" && [middle, low, high].every(key => isDrawable(row[key])));
  if (!terms.length) return;
  const { width, row, names, bottom } = FOREST, height = terms.length * row + bottom, neutral = ratio ? 1 : 0;
  const title = `${ratio ?? "coefficient"} with its 95% interval`;
  const x = (ratio ? d3.scaleLog() : d3.scaleLinear()).range([names + 10, width - 20])
    .domain(d3.extent([neutral, ...terms.flatMap(term => [term[low], term[high]])]));
  const figure = plots.append("figure").attr("class", "forest");
  const svg = figure.append("svg").attr("viewBox", [0, 0, width, height]).attr("role", "img")
    .attr("aria-label", `Forest plot: ${title}`).attr("fill", "currentColor");
  svg.append("g").attr("transform", `translate(0,${height - bottom})`).call(d3.axisBottom(x).ticks(6, "~g"));
  svg.append("text").attr("x", (names + width) / 2).attr("y", height - 4).attr("text-anchor", "middle").text(title);
  svg.append("line").attr("x1", x(neutral)).attr("x2", x(neutral)).attr("y2", height - bottom).style("stroke", "var(--line)");
  const lines = svg.selectAll(".term").data(terms).join("g").attr("class", "term")
    .attr("transform", (_, index) => `translate(0,${(index + 0.5) * row})`);
  lines.append("title").text(({ term }) => term);
  lines.append("text").attr("x", names).attr("dy", "0.35em").attr("text-anchor", "end")
    .text(({ term }) => term.length > LONGEST_TERM ? `${term.slice(0, LONGEST_TERM - 1)}…` : term);
  lines.append("line").attr("x1", term => x(term[low])).attr("x2", term => x(term[high]))
    .attr("stroke-width", 2).style("stroke", "var(--river)");
  lines.append("circle").attr("cx", term => x(term[middle])).attr("r", 3.5).style("fill", "var(--river)");
}

function addSurvival(section, plots, { table, analysis }) {
  const groups = d3.groups(table, row => row.group)
    .map(([name, rows]) => [name, [{ time: 0, survival: 1, low: 1, high: 1 }, ...rows]]);
  const x = d3.scaleLinear().domain([0, d3.max(table, row => row.time) || 1]), y = d3.scaleLinear();
  const plot = addPlot(plots, "Survival with its 95% interval", x, y, analysis.time);
  const band = d3.area(row => x(row.time), row => y(row.low), row => y(row.high)).curve(d3.curveStepAfter);
  const line = d3.line(row => x(row.time), row => y(row.survival)).curve(d3.curveStepAfter);
  groups.forEach(([, rows], index) => {
    plot.append("path").attr("d", band(rows)).style("fill", color(index)).attr("opacity", 0.2);
    plot.append("path").attr("class", "survival").attr("d", line(rows)).style("fill", "none")
      .attr("stroke", color(index)).attr("stroke-width", 2);
  });
  section.append("p").selectAll("span").data(groups).join("span").attr("class", "key")
    .style("color", (_, index) => color(index)).text(([name]) => `● ${name}`);
}

function addLosses(plots, losses) {
  const x = d3.scaleLinear().domain([1, Math.max(2, losses.length)]), y = d3.scaleLinear().domain(d3.extent(losses)).nice();
  addPlot(plots, "Pooled loss on the held-out rows", x, y, "round of boosting").append("path")
    .attr("d", d3.line((_, index) => x(index + 1), y)(losses))
    .style("fill", "none").style("stroke", "var(--river)").attr("stroke-width", 2);
}

// Only the Python package can tell which warnings a result that release 0.4 has stored is missing.
function notesOf({ version, notes }, id) {
  const older = `Release 0.4 stored this result. 'anabranch run show ${id}' warns of any known fault that affects it.`;
  return [...notes.map(note => `Warning: ${note}`), ...(version ? [] : [older])];
}

function addAnalysis(section, run) {
  const result = results.get(run.id), { analysis, sites, error } = result;
  section.append("h2").text(`Run ${run.id}: ${result.title ?? analysis.kind} at ${sites.join(", ")}`);
  if (error) return void section.append("p").text(`There is no result: ${error}`);
  section.selectAll(".note").data(notesOf(result, run.id)).join("p").attr("class", "note").text(note => note);
  const rows = result.overview ?? result.table;
  addTable(section, rows, Object.keys(rows[0] ?? {}));
  section.append("p").text(result.facts.map(([name, value]) => `${name}: ${cellText(value)}`).join(" · "));
  const plots = section.append("div").attr("class", "plots");
  if (analysis.kind === "kaplan-meier") addSurvival(section, plots, result);
  if (["glm", "cox"].includes(analysis.kind)) {
    // Beside its product with "@site", a coefficient is that of the first site, and would pass for that of all.
    const isBySite = ({ term }) => result.site_effects?.some(({ effect }) => effect === term || term.includes("@site"));
    addForest(plots, { ...result, table: result.table.filter(row => !isBySite(row)) });
  }
  if (result.site_effects) {
    addForest(plots, { ...result, table: result.site_effects.map(row => ({ ...row, term: `${row.site}: ${row.effect}` })) });
  }
  if (result.fit.losses?.length) addLosses(plots, result.fit.losses);
  addSections(section, result);
}
