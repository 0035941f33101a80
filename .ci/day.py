# SPDX-License-Identifier: Apache-2.0
"""Types docs/operations.md in an empty folder, with two sites in Python and Chromium at the page."""
import contextlib
import pathlib
import re
import runpy
import shutil
import socket
import subprocess
import sys
import tempfile
import time

from any_page import check_layout
from playwright.sync_api import expect, sync_playwright
from safetensors.numpy import save_file

ROOT = pathlib.Path(__file__).resolve().parents[1]
PAGE = (ROOT / "docs/operations.md").read_text(encoding="utf-8")
SERVE, START, LOOK, STEER, EVALUATE, FINISH = re.findall(r"```sh\n(.*?)```", PAGE, re.S)
PATIENCE = 300  # seconds

# Draws three masked rounds, and puts the page's own back.
SECOND_SERVER_SILENT = """() => {
  const own = view, settings = {protection: "masked", unmasking: {servers: 3, threshold: 2, answered: [1, 3]}};
  view = {...own, rounds: [{settings}, {settings}, {settings}]};
  drawProtection();
  view = own;
  return document.querySelector("#unmasking").textContent;
}"""


class Day(contextlib.ExitStack):
    """Its processes and its folder end with it."""

    def __init__(self, settings=""):
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="FL study 100% ü #")))
        with socket.create_server(("localhost", 0)) as free:
            config = re.search(r"```yaml\n(.*?)```", PAGE, re.S)[1].replace("9092", str(free.getsockname()[1]))
        (self.folder / "federation.yaml").write_text(config + settings)

    def type(self, commands):
        script = re.sub(r"(?m)^anabranch ", f"'{ROOT}/anabranch' ", commands)
        subprocess.run(["sh", "-exc", script], cwd=self.folder, check=True, timeout=PATIENCE)

    def start(self, name, command, folder):
        folder.mkdir(exist_ok=True)
        with open(self.folder / f"{name}.log", "w") as log:
            process = subprocess.Popen(command, cwd=folder, stdout=log, stderr=log)
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def serve(self):
        process = self.start("serve", [ROOT / "anabranch", *SERVE.split()[1:], "--port=0"], self.folder)
        return process, self.said("serve", r"page +(\S+)\n")[1]

    def site(self, name, samples):
        return self.start(name, [sys.executable, ROOT / "python/tests/site.py", f"--invitation=../{name}.invite",
                                 "--state=state", f"--samples={samples}", "--test", "--pause=0.1"],
                          self.folder / name)

    def said(self, name, pattern):
        end = time.monotonic() + PATIENCE
        while not (found := re.search(pattern, text := (self.folder / f"{name}.log").read_text())):
            assert time.monotonic() < end, f"{name} does not say {pattern}:\n{text}"
            time.sleep(0.2)
        return found


def press_buttons(address):
    expect.set_options(timeout=1000 * PATIENCE)
    with sync_playwright() as playwright:
        page, errors = playwright.chromium.launch(executable_path=shutil.which("chromium")).new_page(), []
        page.on("pageerror", lambda error: errors.append(error))
        page.goto(address)
        expect(page.locator("#clients")).to_contain_text("bert")
        page.get_by_role("button", name="Pause").click()
        expect(page.locator("#state")).to_have_text("paused")
        completed = page.locator("#rounds summary", has_text="completed · 2 of 2")
        before = completed.count()
        page.get_by_role("button", name="Resume").click()
        expect(completed.nth(before + 1)).to_be_attached()
        expect(page.locator("#rounds")).to_contain_text("evaluated · 2 of 2")
        expect(page.locator("#curve-title")).to_contain_text("Federated and local-only")
        expect(page.locator("#ledger")).to_contain_text("✓")
        expect(page.locator("#protection")).to_have_text("Updates are plain.")
        assert re.fullmatch(r"(?s).*server 1.*answered.*server 2.*silent.*server 3.*answered.*",
                            page.evaluate(SECOND_SERVER_SILENT))
        check_layout(page)
        assert not errors, errors
    print("the browser has paused, resumed, and seen rounds appear")


def play(day):
    server, address = day.serve()
    network = runpy.run_path(str(ROOT / "python/tests/site.py"))["network"]
    save_file(network(hidden=64), day.folder / "initial.safetensors")
    day.type(START)
    sites = {"anna": day.site("anna", 100)}
    day.said("serve", "1 of 2 clients are here")
    sites["bert"] = day.site("bert", 600)
    day.said("serve", "version 3,")
    if shutil.which("chromium"):
        press_buttons(address)
    else:
        print("SKIPPED: the page in a browser, since there is no chromium")
    server.kill()
    server.wait()
    server, _ = day.serve()
    day.said("serve", r"(?s)round \d+ is waiting.*round \d+ is waiting.*version ([2-9]\d|\d{3,}),")
    day.type(LOOK + STEER + EVALUATE + FINISH)
    for name, site in sites.items():
        assert site.wait(PATIENCE) == 0
        print(name, day.said(name, r".* together(?: \(.*\))?, .* alone: .*")[0])
    server.terminate()
    server.wait(PATIENCE)


if __name__ == "__main__":
    with Day() as today:
        play(today)
