# SPDX-License-Identifier: Apache-2.0
"""A change invalidates the parts that cover the file, and no others."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

STAMPS = pathlib.Path(__file__).resolve().with_name("stamps.py")
FILES = {
    ".gitignore": "target\n",
    "job/src/main/java/Job.java": "// See docs/guide.md.",
    "job/src/test/java/CrashITCase.java": '@Tag("endurance") class CrashITCase { Recipe recipe; }',
    "job/src/test/java/PageTest.java": 'class PageTest { String page = "docs/guide.md"; }',
    "job/src/test/resources/vector.json": "{}",
    "udf/src/test/java/Recipe.java": 'class Recipe { String page = "recipe.md", site = "tests/site.py"; }',
    "udf/src/test/java/Storm.java": '@Tag("endurance") abstract class Storm {}',
    "udf/src/test/java/StormTest.java": "class StormTest extends Storm { Object all = Manual.pages(); }",
    "python/tests/site.py": "from test_vectors import read",
    "python/tests/test_vectors.py": "",
    "python/tests/test_other.py": "",
    "python/tests/test_study.py": "import test_other",
    "python/src/package.py": "",
    ".ci/runs_page.py": "",
    "docs/guide.md": "",
    "docs/recipe.md": "",
    "CHANGELOG.md": "",
}
PARTS = {"lint", "java-full", "python", "python-full:m-q", "python-full:t-z", "study", "endurance:job",
         "endurance:udf", "run-faults:serve", "browser", "unknown"}
ALWAYS = {"lint", "unknown"}
OF_MANUAL = ALWAYS | {"java-full", "python", "python-full:m-q", "python-full:t-z", "study", "browser"}


class StampsTest(unittest.TestCase):
    def setUp(self):
        self.clone = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in FILES.items():
            self.append(name, text)
        self.git("init")
        self.git("add", ".")
        self.before = self.stamps()

    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.org", *arguments],
                       cwd=self.clone, check=True, capture_output=True)

    def append(self, name, text="\n"):
        (self.clone / name).parent.mkdir(parents=True, exist_ok=True)
        with (self.clone / name).open("a") as file:
            file.write(text)

    def stamps(self, parts=PARTS):
        printed = subprocess.check_output([sys.executable, STAMPS, *parts], cwd=self.clone, text=True)
        return dict(line.split() for line in printed.splitlines())

    def invalidated(self):
        before, self.before = self.before, self.stamps()
        return {part for part in PARTS if before[part] != self.before[part]}

    def test_an_edit_or_a_new_file(self):
        for name, parts in {
            "CHANGELOG.md": OF_MANUAL,
            "docs/guide.md": OF_MANUAL | {"endurance:udf"},
            "docs/new.md": OF_MANUAL | {"endurance:udf"},
            "docs/recipe.md": OF_MANUAL | {"endurance:udf", "endurance:job"},
            "job/src/test/java/PageTest.java": ALWAYS | {"java-full", "endurance:job"},
            "udf/src/test/java/Recipe.java": ALWAYS | {"java-full", "endurance:job", "endurance:udf"},
            "python/tests/test_other.py": ALWAYS | {"python", "python-full:m-q", "study", "browser"},
            "python/tests/test_vectors.py": OF_MANUAL - {"python-full:m-q", "study"} | {"endurance:job"},
            ".ci/runs_page.py": ALWAYS | {"browser"},
            "python/src/package.py": PARTS - {"endurance:udf"},
            "job/src/main/java/Job.java": PARTS,
            "job/src/test/resources/vector.json": PARTS,
            "unheard/of.txt": PARTS,
            "target/ignored.txt": set(),
        }.items():
            with self.subTest(name):
                self.append(name)
                self.assertEqual(self.invalidated(), parts)

    def test_files_that_a_part_uses_without_naming_them(self):
        self.append("udf/src/test/resources/META-INF/services/Extension", "Watchdog")
        for name, covering, other in [
            ("python/tests/conftest.py", "python-full:t-z", "endurance:job"),
            ("python/tests/conftest.py", "xgboost", "java-full"),
            ("python/tests/test_xgboost_export.py", "xgboost", "study"),
            ("udf/src/test/java/Watchdog.java", "endurance:job", "study"),
            ("docs/results/accuracy.md", "endurance:dev/experiments", "endurance:job"),
            (".ci/endurance/test_faults.py", "run-faults:serve", "python"),
        ]:
            with self.subTest(name, part=covering):
                before = self.stamps([covering, other])
                self.append(name)
                after = self.stamps([covering, other])
                self.assertNotEqual(before[covering], after[covering])
                self.assertEqual(before[other], after[other])

    def test_the_fault_tests_cover_an_imported_test_but_not_its_pages(self):
        self.append(".ci/endurance/test_faults.py", "from test_other import start")
        self.append("python/tests/test_other.py", 'PAGE = "docs/guide.md"')
        self.invalidated()
        self.append("docs/guide.md")
        self.assertNotIn("run-faults:serve", self.invalidated())
        self.append("python/tests/test_other.py")
        self.assertIn("run-faults:serve", self.invalidated())

    def test_the_target_of_a_symbolic_link_counts(self):
        link = self.clone / "job/link"
        for target in "missing", "also-missing", "src":
            with self.subTest(target):
                link.unlink(missing_ok=True)
                link.symlink_to(target)
                self.assertEqual(self.invalidated(), PARTS)

    def test_a_commit_changes_nothing(self):
        self.git("commit", "--no-gpg-sign", "--message=all")
        self.assertEqual(self.invalidated(), set())

    def test_the_mode_the_name_and_the_existence_of_a_file_count(self):
        file = self.clone / "job/src/main/java/Job.java"
        moved = file.with_name("Moved.java")
        for change in lambda: file.chmod(0o755), lambda: file.rename(moved), moved.unlink:
            change()
            self.assertEqual(self.invalidated(), PARTS)


if __name__ == "__main__":
    unittest.main()
