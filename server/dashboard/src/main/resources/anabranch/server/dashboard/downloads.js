// SPDX-License-Identifier: Apache-2.0
// Saves what a page shows as files. The server has already recorded that the result was read.

/** XML allows none of these characters, and a terminal would obey them. */
const printable = text => String(text).replace(/[\p{Cc}\p{Cs}\p{Bidi_Control}\ufffe\uffff]/gu,
  each => `<U+${each.codePointAt(0).toString(16).toUpperCase().padStart(4, "0")}>`);

function csvCell(value) {
  if (typeof value !== "string") return value;
  // A spreadsheet would run text that begins like a formula.
  const isFormula = /^\s*[=+\-@]/.test(value) && !/^[-+]?[\d.]+(e[-+]?\d+)?$/i.test(value);
  return (isFormula ? "'" : "") + printable(value);
}

/** It stands for a p-value that has underflowed. A number keeps the column numeric. */
const LEAST_P = 1e-300;

/** As `csv_lines` in the Python package. A spreadsheet takes "@site" for a formula, so it becomes "site". */
function csvOf(rows) {
  const columns = columnsOf(rows);
  const lines = [columns, ...rows.map(row => columns.map(name => P_VALUES.includes(name) && row[name] === 0 ? LEAST_P : row[name]))];
  const plain = value => typeof value === "string" ? value.replace(/^@(?=site\b)/, "") : value;
  return `${d3.csvFormatRows(lines.map(line => line.map(plain).map(csvCell)))}\n`;
}

const MEDIA_TYPES = { csv: "text/csv", json: "application/json", svg: "image/svg+xml" };

/**
 * @param what names the file for those who cannot see which table or plot the button belongs to
 * @param contentOf is called when the button is pressed
 */
function addDownload(parent, what, file, contentOf) {
  const suffix = file.split(".").at(-1), label = `Download ${suffix.toUpperCase()}`;
  parent.append("button").attr("class", "download").attr("aria-label", `${label}: ${what}`).text(label).on("click", () => {
    const url = URL.createObjectURL(new Blob([contentOf()], { type: MEDIA_TYPES[suffix] }));
    d3.create("a").attr("href", url).attr("download", file).node().click();
    setTimeout(() => URL.revokeObjectURL(url), 60_000);
  });
}
