# SPDX-License-Identifier: Apache-2.0
"""Writes an example's sample data to its folder `sites`, and runs `anabranch simulate` on it."""

import argparse
import runpy
import sys
import tempfile
from pathlib import Path

from sample_data import WRITERS


def write_sites(app: Path) -> None:
    """An interrupted call leaves no partial data for the next run to find."""
    with tempfile.TemporaryDirectory(prefix=".", dir=app) as temporary:
        sites = Path(temporary, "sites")
        WRITERS[app.name](sites)
        sites.rename(app / "sites")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("example", choices=WRITERS)
    parser.add_argument("options", nargs=argparse.REMAINDER, help="for simulate, such as --set round.limit=3")
    arguments = parser.parse_args()
    app = Path(__file__).with_name(arguments.example)
    if not (app / "sites").exists():
        try:
            write_sites(app)
        except ModuleNotFoundError as missing:
            sys.exit(f"{missing}: pip install -r {app / 'requirements.txt'}")
        print(f"wrote the sample data to {app / 'sites'}")
    sys.argv[1:] = ["simulate", str(app), *arguments.options]
    runpy.run_module("anabranch", run_name="__main__")


if __name__ == "__main__":
    main()
