# SPDX-License-Identifier: Apache-2.0
"""A command loads only the modules that it uses. Each test needs an interpreter that has loaded none."""

import pathlib
import shutil
import subprocess
import sys

import pytest

FIXTURES = pathlib.Path(__file__).with_name("fixtures")
LIBRARIES = {"confluent_kafka", "cryptography", "fastavro", "numpy", "pandas", "scipy", "torch"}
COMMAND = """
import atexit, pathlib, sys
atexit.register(lambda: pathlib.Path("modules").write_text(" ".join(sys.modules)))
from anabranch.launcher import main
main()
"""


def python(folder, code, *arguments):
    return subprocess.run([sys.executable, "-c", code, *arguments], cwd=folder, check=True, text=True,
                          stdout=subprocess.PIPE).stdout


@pytest.mark.parametrize(("arguments", "libraries", "most_own_modules"), [
    ("--help", set(), 15),
    ("run --help", set(), 50),
    ("run list --state server", set(), 50),
    ("run show 2 --state server", set(), 50),
    ("run export 2 --state server --output exported", set(), 70),
    ("new study", {"numpy"}, 40)])
def test_a_short_command_loads_few_modules(tmp_path, arguments, libraries, most_own_modules):
    shutil.copytree(FIXTURES / "researchers-1/run-store", tmp_path / "server/run-store")
    assert python(tmp_path, COMMAND, *arguments.split())

    loaded = (tmp_path / "modules").read_text().split()
    assert LIBRARIES.intersection(loaded) == libraries
    assert len([name for name in loaded if name.startswith("anabranch")]) <= most_own_modules


@pytest.mark.parametrize("first", [
    "import anabranch",
    "import anabranch.dp_sgd, anabranch.follow, anabranch.join, anabranch.publish, anabranch.simulate"])
def test_the_documented_names_do_not_depend_on_the_order_of_imports(tmp_path, first):
    python(tmp_path, f"""{first}
assert anabranch.methods.Grid and anabranch.errors.AnabranchError
assert set(anabranch.__all__) <= set(dir(anabranch))
for name in anabranch.__all__:
    assert callable(getattr(anabranch, name)) and getattr(anabranch, name).__name__ == name, name
""")
