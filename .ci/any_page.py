# SPDX-License-Identifier: Apache-2.0
"""Checks the layout that every page of the dashboard must have, on a phone and on a desktop."""

# Each text of a plot has its full size, is inside the plot, and touches no other.
UNREADABLE = """() => [...document.querySelectorAll("main svg")].filter(svg => svg.checkVisibility())
  .flatMap(svg => {
    const frame = svg.getBoundingClientRect(), texts = [...svg.querySelectorAll("text")];
    const boxes = texts.map(text => text.getBoundingClientRect());
    const touches = (a, b) => a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom - 3
      && b.top < a.bottom - 3;
    return texts.filter((text, i) => Math.min(boxes[i].height, 2 * boxes[i].width) < 12
      || boxes[i].left < frame.left - 1 || boxes[i].right > frame.right + 1
      || boxes[i].bottom > frame.bottom + 1
      || boxes.some(other => touches(boxes[i], other))).map(text => text.textContent);
  })"""
# The headings of the panels that show nothing else.
EMPTY = """() => [...document.querySelectorAll("main section")].filter(panel => panel.checkVisibility())
  .map(panel => [panel.querySelector("h2")?.innerText.trim() ?? "", panel.innerText.trim()])
  .filter(([heading, text]) => heading === text).map(([heading]) => heading)"""


def check_layout(page, screenshot=None):
    """Leaves the page at a desktop's size. `screenshot` is a path without its extension."""
    page.bring_to_front()  # a tab in the background may not be drawn
    for width, suffix in (360, "-phone"), (1200, ""):
        page.set_viewport_size({"width": width, "height": 800})
        page.evaluate("new Promise(go => requestAnimationFrame(() => requestAnimationFrame(go)))")
        if screenshot:
            page.screenshot(path=f"{screenshot}{suffix}.png", full_page=True)
        where = f"{page.url.partition('#')[0]} at {width} pixels"
        assert page.evaluate("document.documentElement.scrollWidth") <= width, f"{where} is too wide"
        assert not (texts := page.evaluate(UNREADABLE)), f"{where} has unreadable labels: {texts}"
        assert not (panels := page.evaluate(EMPTY)), f"{where} has empty panels: {panels}"
