# SPDX-License-Identifier: Apache-2.0
"""`anabranch --version` at a site, which has neither Java nor jars."""
import sys

import pytest

from anabranch import launcher


def test_a_site_prints_the_version_of_its_package(tmp_path, monkeypatch, capsys):
    (metadata := tmp_path / "anabranch-0.3.0.dist-info").mkdir()
    (metadata / "METADATA").write_text("Name: anabranch\nVersion: 0.3.0.dev1+7.gabc\n")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("JAVA_HOME", str(tmp_path))
    monkeypatch.setattr(sys, "argv", ["anabranch", "--version"])
    with pytest.raises(SystemExit, match="^0$"):
        launcher.main()
    assert capsys.readouterr().out == "anabranch 0.3.0.dev1+7.gabc\n"
