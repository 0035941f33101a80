# SPDX-License-Identifier: Apache-2.0
"""MkDocs hooks that build the manual from Markdown written to be read in the repository.

The site has the repository's layout, and every linked source file, directory and notebook becomes a
page. No link needs rewriting, so MkDocs's own validation covers links that leave docs/ too.
"""

import fnmatch
import json
import logging
import posixpath
import re
import subprocess
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parent.parent
IMAGES = (".gif", ".jpeg", ".jpg", ".png", ".svg")
# Only finds files to include. MkDocs reports a link that this misses, because its target is absent.
LINK = re.compile(r"(?:\]\(|^\[[^\]]+\]: +)([^)\s]+)", re.MULTILINE)
NOT_SEARCHED = "---\nsearch:\n  exclude: true\n---\n"
MAX_SOURCE_CHARACTERS = 100_000
MAX_MENU_ENTRIES = 50
LOG = logging.getLogger("mkdocs.hooks.site")
REDIRECT = """<!DOCTYPE html>
<meta charset="utf-8">
<title>Moved</title>
<script>location.replace("{page}" + (location.hash || "#{section}"))</script>
<p>This page is now a section of <a href="{page}#{section}">another page</a>.</p>
"""


class GeneratedPage(File):
    """A page that shows a repository path other than a Markdown file, and is linked by that path."""

    def __init__(self, path: str, markdown: str, config: MkDocsConfig) -> None:
        super().__init__(path, None, config.site_dir, False, dest_uri=f"{path}.html")
        self.content_string = markdown

    def is_documentation_page(self) -> bool:
        return True

    # MkDocs tells these by suffix, and would copy the file over its page.
    def is_static_page(self) -> bool:
        return False

    def is_javascript(self) -> bool:
        return False

    def is_css(self) -> bool:
        return False


def repository_files() -> set[str]:
    """Omits what Git ignores: a link to a build product would be broken in a fresh clone."""
    command = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    paths = subprocess.check_output(command, cwd=ROOT, encoding="utf-8").split("\0")
    return {path for path in paths if (ROOT / path).is_file()}


def navigation_paths(entry: object) -> Iterator[str]:
    if isinstance(entry, str):
        yield entry
    elif isinstance(entry, dict | list):
        for child in entry.values() if isinstance(entry, dict) else entry:
            yield from navigation_paths(child)


def linked_paths(page: File) -> Iterator[str]:
    for link in LINK.findall(page.content_string):
        url = urlsplit(link)
        if url.path and not url.scheme and not url.netloc:
            yield posixpath.normpath(posixpath.join(posixpath.dirname(page.src_uri), unquote(url.path)))


def code_block(text: str, language: str = "text") -> str:
    fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", text))])
    return f"{fence}{language}\n{text.rstrip()}\n{fence}"


def notebook_blocks(path: Path) -> Iterator[str]:
    for cell in json.loads(path.read_bytes())["cells"]:
        source = "".join(cell["source"])
        yield source if cell["cell_type"] == "markdown" else code_block(source, "python")
        for output in cell.get("outputs", []):
            data = output.get("data", {})
            if "image/png" in data:
                yield f'<img alt="Plot" src="data:image/png;base64,{"".join(data["image/png"]).strip()}">'
            elif text := "".join(output.get("text") or data.get("text/plain", "")):
                yield code_block(text)


def source_page(path: str) -> str:
    text = (ROOT / path).read_text(encoding="utf-8", errors="replace")
    if len(text) > MAX_SOURCE_CHARACTERS or "\0" in text:
        body = "This file is too large to show, or binary. Open it in the repository."
    else:
        body = code_block(text, Path(path).suffix[1:].replace("avsc", "json") or "text")
    return f"{NOT_SEARCHED}# `{posixpath.basename(path)}`\n\n`{path}`\n\n{body}\n"


def site_file(path: str, repository: set[str], config: MkDocsConfig) -> File | None:
    """Returns what the site shows for a path, or None if the repository has no such path."""
    if path not in repository:
        names = sorted(file.removeprefix(f"{path}/") for file in repository if file.startswith(f"{path}/"))
        listing = code_block("\n".join(names))
        return GeneratedPage(path, f"{NOT_SEARCHED}# `{path}/`\n\n{listing}\n", config) if names else None
    if path.endswith((".md", *IMAGES)):
        return File(path, str(ROOT), config.site_dir, False)
    if path.endswith(".ipynb"):
        return GeneratedPage(path, "\n\n".join(notebook_blocks(ROOT / path)), config)
    return GeneratedPage(path, source_page(path), config)


def linked_appendix(pages: set[str], config: MkDocsConfig) -> set[str]:
    """Those of the pages to which their parent links. MkDocs reports the others as missing from the menu."""
    found = set()
    for parent, patterns in config.extra["appendix"].items():
        if (ROOT / parent).exists():
            linked = pages & set(linked_paths(File(parent, str(ROOT), config.site_dir, False)))
            found.update(page for pattern in patterns for page in fnmatch.filter(linked, pattern))
    return found


def on_post_build(config: MkDocsConfig) -> None:
    for old, new in config.extra["moved"].items():
        page, _, section = new.replace(".md#", ".html#").partition("#")
        if (target := Path(config.site_dir, page)).exists():
            if f'id="{section}"' not in target.read_text("utf-8"):
                LOG.warning("%s has moved to %s, which does not exist", old, new)
            redirect = REDIRECT.format(page=posixpath.relpath(page, posixpath.dirname(old)), section=section)
            Path(config.site_dir, old).with_suffix(".html").write_text(redirect, "utf-8")


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Replaces the contents of docs/ with the manual's pages and everything that they link to."""
    repository = repository_files()
    manual = {path for path in repository if path.startswith("docs/") and path.endswith(".md")}
    menu = list(navigation_paths(config.nav))
    if len(menu) > MAX_MENU_ENTRIES:
        LOG.warning("The menu has more than %d entries: merge pages, or use the appendix", MAX_MENU_ENTRIES)
    appendix = linked_appendix(manual - set(menu), config)
    manual.update(menu)
    site = Files(file for file in files if file.src_dir != config.docs_dir)
    pending = sorted(manual)
    while pending:
        path = pending.pop()
        if site.get_file_from_path(path) or not (file := site_file(path, repository, config)):
            continue
        is_listed = path in manual and path not in appendix
        file.inclusion = InclusionLevel.INCLUDED if is_listed else InclusionLevel.NOT_IN_NAV
        site.append(file)
        if path.endswith((".md", ".ipynb")):
            pending.extend(linked_paths(file))
    return site


def on_page_markdown(markdown: str, config: MkDocsConfig, **_: Any) -> str:
    """Gives headings the anchors that GitHub gives them, including the suffix of a repeated heading."""
    seen: Counter[str] = Counter()

    def slugify(heading: str, separator: str) -> str:
        slug = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", separator)
        seen[slug] += 1
        return slug if seen[slug] == 1 else f"{slug}-{seen[slug] - 1}"

    config.mdx_configs["toc"]["slugify"] = slugify
    return markdown


def on_page_content(html: str, page: Page, **_: Any) -> str:
    # Search ranks a page by its first heading, which may lack the terms of its navigation entry.
    page.meta.setdefault("tags", [page.title])
    # GitHub needs a backslash before a pipe in a table cell's code; Python-Markdown would show it.
    return re.sub(r"<td\b.*?</td>", lambda cell: cell[0].replace("\\|", "|"), html)
