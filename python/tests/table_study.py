# SPDX-License-Identifier: Apache-2.0
"""Standing sites that permit analyses of a table, and have confirmed each other's keys."""

import os
import pathlib
import re

MASKED = {"protection.kind": "masked"}
KINDS = "glm", "cox", "kaplan-meier", "boosting", "evaluation"


def permissions(columns):
    listed = f"[{', '.join(columns)}]"
    kinds = ", ".join(f"{kind}: {listed}" for kind in KINDS)
    return f"  train: rows.csv\nanalyses: {{train: {{{kinds}}}}}\nstatistics: {{train: {listed}}}\n"


def enroll(study, tables, *options):
    """options: of `invite`"""
    for site, rows in tables.items():
        study.invite(site, *options)
        start_with_table(study, site, rows)


def start_with_table(study, site, rows):
    rows.to_csv(study.home(site) / "rows.csv", index=False)
    study.start_site(site, permissions(rows.columns))


def confirm_keys(study, sites):
    """Call this once a masked run has been submitted."""
    for site in sites:
        study.said(site, "keys await confirmation")
    asked = study.until(lambda: re.search(r"confirm (\w{32})", study.command(site, "site", "review")))
    for site in sites:
        study.command(site, "site", "confirm", asked[1])


def cpu_seconds(process):
    fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
