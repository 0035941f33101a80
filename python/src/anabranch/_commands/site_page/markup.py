# SPDX-License-Identifier: Apache-2.0
"""Builds HTML as a tree, so that no text can become markup."""

from __future__ import annotations

import importlib.resources
from collections.abc import Iterable, Sequence
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

from anabranch._base.printable import printable

Content = Element | str | None


def tag(element_name: str, /, *children: Content, **attributes: str) -> Element:
    """In the name of an attribute, `_` stands for `-`, and is dropped at the end as in `class_`."""
    element = Element(element_name, {name.rstrip("_").replace("_", "-"): printable(value)
                                     for name, value in attributes.items()})
    for child in children:
        if isinstance(child, Element):
            element.append(child)
        elif child and len(element):
            element[-1].tail = (element[-1].tail or "") + printable(child, keep="\t")
        elif child:
            element.text = (element.text or "") + printable(child, keep="\t")
    return element


def section(name: str, heading: str, *children: Content) -> Element:
    return tag("section", tag("h2", heading), *children, id=name)


def table(titles: Sequence[str], rows: Iterable[Sequence[Content]], if_empty: str) -> Element:
    if not (body := [tag("tr", *(tag("td", cell) for cell in row)) for row in rows]):
        return tag("p", if_empty)
    head = tag("thead", tag("tr", *(tag("th", title) for title in titles)))
    return tag("div", tag("table", head, tag("tbody", *body)), class_="table")


def sentences(lines: Iterable[str]) -> Element:
    return tag("div", *(tag("div", line.removeprefix("  ")) for line in lines if line), class_="lines")


def html_of(element: Element) -> str:
    return ElementTree.tostring(element, "unicode", method="html")


def resource(name: str) -> str:
    return importlib.resources.files(__package__).joinpath(name).read_text("utf-8")
