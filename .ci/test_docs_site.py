# SPDX-License-Identifier: Apache-2.0
"""Builds small repositories with the manual's configuration, to show that its link check can fail."""

import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

FILES = {
    ".ci/test.yml": "INHERIT: mkdocs.yml\nwatch: []\nnav: [README.md, docs/guide.md]\n",
    ".gitignore": "target/\n",
    "README.md": "# Home\n\n## Run it\n",
    "docs/guide.md": "# Guide\n\n## Size: `a.b` & c\n\nSecure aggregation\n\n## Again\n\n## Again\n",
    "src/Main.java": "class Main {}\n",
    "target/ignored.txt": "a build product\n",
}


class DocsSiteTest(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def build(self, links: list[str], extra: dict[str, str]) -> subprocess.CompletedProcess[str]:
        guide = FILES["docs/guide.md"] + "".join(f"\n[link]({link})\n" for link in links)
        for name, text in {**FILES, "docs/guide.md": guide, **extra}.items():
            (self.root / name).parent.mkdir(exist_ok=True)
            (self.root / name).write_text(text)
        for name in "mkdocs.yml", "docs_site.py":
            shutil.copy(Path(__file__).with_name(name), self.root / ".ci")
        subprocess.run(["git", "init", "--quiet"], cwd=self.root, check=True)
        command = [sys.executable, "-m", "mkdocs", "build", "--strict", "--config-file", ".ci/test.yml"]
        return subprocess.run(command, cwd=self.root, capture_output=True, text=True)

    def test_links_that_work_in_the_repository_work_on_the_site(self) -> None:
        links = ["../README.md#run-it", "#size-ab--c", "#again-1", "../src/Main.java", "../src"]
        result = self.build(links, {})
        self.assertEqual(result.returncode, 0, result.stderr)
        site = self.root / "target/site"
        guide = (site / "docs/guide.html").read_text()
        for target in "index.html#run-it", "src/Main.java.html", "src.html":
            self.assertIn(f'href="../{target}"', guide)
            self.assertTrue((site / target.partition("#")[0]).is_file(), target)
        index = json.loads((site / "search/search_index.json").read_bytes())["docs"]
        found = [entry["location"] for entry in index if "Secure aggregation" in entry["text"]]
        self.assertEqual(found, ["docs/guide.html#size-ab--c"])

    def test_an_appendix_needs_a_link_from_its_parent_and_a_moved_page_leads_to_its_section(self) -> None:
        settings = FILES[".ci/test.yml"] + (
            "extra:\n  appendix: {docs/guide.md: [docs/more/*.md]}\n"
            "  moved: {docs/old.md: 'docs/guide.md#again'}\n")
        extra = {".ci/test.yml": settings, "docs/more/a.md": "# A\n"}
        self.assertIn("docs/more/a.md", self.build([], extra).stderr)
        result = self.build(["more/a.md"], extra)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertIn('href="guide.html#again"', (self.root / "target/site/docs/old.html").read_text())

    def test_every_broken_link_and_unlisted_page_is_reported(self) -> None:
        links = ["gone.md", "gone.png", "../src/Gone.java", "../gone", "../target/ignored.txt", "/README.md"]
        links += ["#gone", "#again_1", "../README.md#gone"]
        result = self.build(links, {"docs/unlisted.md": "# Unlisted\n"})
        self.assertNotEqual(result.returncode, 0)
        warnings = [line for line in result.stderr.splitlines() if line.startswith("WARNING")]
        for link in links:
            self.assertTrue(any(f"'{link}'" in line for line in warnings), f"{link}: {result.stderr}")
        self.assertIn("docs/unlisted.md", result.stderr)
        self.assertEqual(len(warnings), len(links) + 1, result.stderr)


if __name__ == "__main__":
    unittest.main()
