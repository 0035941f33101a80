// SPDX-License-Identifier: Apache-2.0
// The home page's table of the sites' columns. Text from sites is only ever set as text.

const CATALOG_MILLIS = 5000;

function describeColumn({ type, unit, categories }) {
  return `${type || "permitted"}${unit && ` in ${unit}`}${categories.length ? `: ${categories.join(", ")}` : ""}`;
}

function drawCatalog({ sites, columns }) {
  d3.select("#catalog").property("hidden", !columns.length);
  const differing = columns.filter(row => row.mismatches.length).length;
  const silent = sites.filter(site => !site.datasets.length).map(site => site.name);
  setText(d3.select("#catalog-counts"), `${differing} of ${columns.length} differ between sites.`
    + (silent.length ? ` No catalog from ${silent.join(", ")}.` : ""));
  const shown = sites.filter(site => site.datasets.length).map(site => site.name);
  setText(d3.select("#catalog thead tr").selectChildren().data(["Dataset", "Column", "Mismatch", ...shown])
    .join(enter => enter.append("th").attr("scope", "col")), text => text);
  const cellOf = (row, site) => Object.hasOwn(row.sites, site) ? { text: describeColumn(row.sites[site]) }
    : row.missingAt.includes(site) ? { text: "missing", isBad: true } : { text: "not listed" };
  const cells = d3.select("#catalog tbody").selectChildren().data(columns).join("tr").selectChildren()
    .data(row => [{ text: row.dataset }, { text: row.column }, { text: row.mismatches.join(", "), isBad: true },
      ...shown.map(site => cellOf(row, site))])
    .join("td").classed("bad", cell => cell.isBad);
  setText(cells, cell => cell.text);
}

async function refreshCatalog() {
  // The list of runs says so if the server does not answer.
  await d3.json("runs/columns").then(drawCatalog, () => {});
  setTimeout(refreshCatalog, CATALOG_MILLIS);
}

refreshCatalog();
