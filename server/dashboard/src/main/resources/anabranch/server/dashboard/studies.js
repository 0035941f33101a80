// SPDX-License-Identifier: Apache-2.0
// The result of a study. Each analysis gets the section that it would have as a run of its own.

const ENTRY_VIEWS = new Map([
  ["analysis", addAnalysis], ["statistics", addStatistics], ["evaluation", (section, entry) => addEvaluations(section, [entry])],
]);

function addStudy(parent, run) {
  const { title, sites, analyses } = results.get(run.id), overview = parent.append("section");
  addHeading(overview, run, `${title}, at ${siteNames(sites)}`);
  const links = overview.append("p").attr("class", "entries");
  for (const { name, task, result } of analyses) {
    const section = parent.append("section").attr("aria-label", name);
    const entry = { id: `${run.id}-${name}`, entry: name };
    // The address has the token, so a link cannot lead to the section.
    links.append("button").attr("type", "button").text(name).on("click", () => section.node().scrollIntoView());
    results.set(entry.id, result);
    if (result.error) {
      section.append("h2").text(`${name}: no result`);
      addNotes(section, [result.error]);
    } else {
      ENTRY_VIEWS.get(task)(section, entry);
    }
  }
}
