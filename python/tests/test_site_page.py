# SPDX-License-Identifier: Apache-2.0
"""The site's page, its report and its notifications. `.ci/site_page.py` tests the page in a browser."""

import html.parser
import http.client
import json
import re
import shutil
import sys
import threading

import pytest
from consortium import free_ports
from site_service import Service, until
from test_consent import asked  # noqa: F401
from test_site_permissions import FIXTURES, hospital, supervised  # noqa: F401
from test_site_rules import query
from test_study_approvals import ASKS, study

from anabranch._base import documents
from anabranch._commands.site_page.server import PageServer
from anabranch._site import notifications, stewards, study_approvals
from anabranch._site.gate import RUNNING
from anabranch._site.pending import pending
from anabranch._site.status_file import StatusFile
from anabranch._site.status_log import as_reported
from anabranch._training.client.sent_log import SentLog
from anabranch.errors import AnabranchError

MARKUP = '"><img src=x onerror=alert(1)></pre><script>'
STEWARD = "Zoë <b>"


class Parsed(html.parser.HTMLParser):
    def __init__(self, source):
        super().__init__()
        self.tags, self.values, self.text = set(), [], ""
        self.feed(source)

    def handle_starttag(self, tag, attributes):
        self.tags.add(tag)
        self.values += filter(None, [dict(attributes).get("value")])
        self.text += " "

    def handle_data(self, data):
        self.text += data


def request(port, path, fields=None, **headers):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=120)
    try:
        connection.request("GET" if fields is None else "POST", path, fields and json.dumps(fields), headers)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    finally:
        connection.close()


class Page:
    def __init__(self, site, server):
        self.site, self.port = site, server.port
        self.password = site.hospital.command("steward", STEWARD).split()[-1]

    def __call__(self, path, fields=None):
        return request(self.port, path, fields, Authorization=f"Bearer {self.password}")

    @property
    def content(self):
        return Parsed(json.loads(self("/content")[1])["html"])

    @property
    def pending(self):
        return json.loads(self("/pending")[1])


@pytest.fixture
def page(asked, tmp_path):  # noqa: F811
    documents.write(asked.folder.path / "site.json",
                    {"federation": "f", "client": "me", "journal": str(tmp_path / "releases")})
    with PageServer(0, asked.site.config.file, asked.folder) as server:
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield Page(asked, server)
        finally:
            server.shutdown()


def waiting_run(site):
    site.configure("analyses_need_approval: true\n")
    site.hospital.ask("statistics", query("age"), sites=["me", "a", "b"], protection="masked",
                      scheme="between-sites", group="keys")


def test_a_steward_makes_the_decisions_of_the_commands(page):
    waiting_run(page.site)
    page.site.site.statuses()
    keys, run = page.pending
    assert {keys, run} <= set(page.content.values) and "alice asks this site" in page.content.text
    assert page("/confirm", {"value": "0" * 32})[0] == page("/approve", {"value": "1-" + "0" * 32})[0] == 409
    assert page("/confirm", {"value": keys})[0] == page("/approve", {"value": run})[0] == 200
    assert page.site.status == RUNNING and not page.pending
    assert page("/decline", {"value": "1", "reason": "No vote"})[0] == 200
    assert "No vote" in page.site.status.detail
    assert page("/undo", {"value": "1"})[0] == 200 and page.site.folder.declined_runs() == {}
    report = Parsed(page("/report")[1]).text
    for decision in (f"confirmed the keys {keys}", "approved run 1, with the sites a, b, me",
                     "declined run 1 No vote", "decline undone run 1"):
        assert f"{STEWARD} {decision}" in report
    assert "asked by alice" in report


def test_code_is_shown_as_text_with_its_difference(page):
    site = page.site.site
    site.offer("kept = 1\nold = 1\n", approved=True, app=MARKUP)
    site.statuses()
    site.offer(f"kept = 1\nnew = '{MARKUP}\u202e'\n", approved=False, app=MARKUP,
               extra={MARKUP: MARKUP})
    site.statuses()
    code = site.runs[1]["code"]
    assert "-old = 1" in page.content.text and f"+new = '{MARKUP}\\u202e'" in page.content.text
    assert page("/decline", {"value": "1", "reason": MARKUP})[0] == page("/reject", {"value": code})[0] == 200
    assert site.folder.decision(code) is False
    for shown in page.content, Parsed(page("/report")[1]), Parsed(page(f"/code/{code}")[1]):
        assert MARKUP in shown.text and not shown.tags & {"img", "script", "b"}


def test_nothing_is_shown_or_decided_without_a_current_password(page):
    waiting_run(page.site)
    decision, login = {"value": page.pending[0]}, f"Bearer {page.password}"
    for headers in {}, {"Authorization": "Bearer "}, {"Authorization": "Bearer ü"}, {"Cookie": login}:
        assert request(page.port, "/confirm", decision, **headers)[0] == 401
        for path in "/content", "/pending", "/report", "/check":
            assert request(page.port, path, **headers)[0] == 401
    assert request(page.port, "/confirm", decision, Authorization=login,
                   Host="localhost.example.org")[0] == 421
    assert page("/confirm")[0] == 404 and page("/confirm", {"value": 7})[0] == 409
    assert not any(page.password.encode() in file.read_bytes()
                   for file in page.site.folder.path.rglob("*.json"))
    page.site.hospital.command("steward", STEWARD, "--undo")
    assert page("/confirm", decision)[0] == 401 and not page.site.folder.confirmed()
    with pytest.raises(AnabranchError, match="has no login"):
        stewards.remove(page.site.folder, STEWARD)


def test_the_report_keeps_replaced_decisions_and_lists_what_has_left(page, tmp_path, monkeypatch):
    site, code = page.site, "c" * 64
    monkeypatch.setattr("getpass.getuser", lambda: "service")
    site.hospital.command("approve", code, "--by", "Ethics Office")
    site.hospital.command("reject", code)
    site.ask("ab")
    (state := site.folder.run(site.folder.offers()[0]) / "state").mkdir(exist_ok=True)
    for about in "counts", "moments", "moments":
        SentLog(state)("sums", about=about)
    site.hospital.command("report", "--output", str(file := tmp_path / "record.html"))
    text = Parsed(file.read_text("utf-8")).text
    assert re.search(f"the account service rejected the code {code}.*Ethics Office approved the code", text)
    assert text.count(code) == 2 and re.search("without single rows 3 .* counts; moments", text)
    with pytest.raises(AnabranchError, match="already exists"):
        site.hospital.command("report", "--output", str(file))
    (site.folder.path / "sent.jsonl").unlink()
    assert f"the account service rejected the code {code}" in Parsed(page("/report")[1]).text


def test_the_report_has_a_declined_question_and_the_sandbox_that_a_run_had(page):
    site = page.site
    site.ask("ab", given=query("age"), masked=False)
    site.hospital.command("decline", "1")
    StatusFile(site.folder).update(None, site.folder.offers(), {site.folder.offers()[0].uid: {}})
    shutil.copytree(FIXTURES / "site-state-sandbox", site.folder.path, dirs_exist_ok=True)

    text = Parsed(page("/report")[1]).text
    assert re.search("Run 1: statistics.* declined .* age", text)
    assert re.search("Run 7: .* From 2027-01-09 00:00:00 UTC: .* can use the network", text)


def test_stored_logins_and_decisions_still_open(page):
    shutil.copytree(FIXTURES / "site-state-stewards", page.site.folder.path, dirs_exist_ok=True)
    page.password = "password of the fixture"
    text = Parsed(page("/report")[1]).text
    assert f"Data office approved the code {'a' * 64}" in text
    assert f"not recorded confirmed the keys {'b' * 32}" in text


def test_the_notify_command_gets_each_decision_once(page, monkeypatch):
    site, said = page.site, []
    waiting_run(site)
    script = site.site.home / "mail.py"
    script.write_text("import sys; open('out/mail', 'a').write(sys.stdin.read())")
    site.configure(f"analyses_need_approval: true\nnotify: {json.dumps([sys.executable, str(script)])}\n")
    site.site.statuses()
    notifier = notifications.Notifier(site.folder, said.append)
    notifier.notify(site.site.config, None)
    (site.site.home / "out").mkdir()
    notifier.notify(site.site.config, None)
    assert len(said) == 2 and "has failed" in said[0] and not (site.site.home / "out/mail").exists()
    monkeypatch.setattr(notifications, "RETRY_SECONDS", 0)
    for each in notifier, notifications.Notifier(site.folder, said.append):
        each.notify(site.site.config, "address")
    keys, run = map(json.loads, (site.site.home / "out/mail").read_text().splitlines())
    assert [keys["id"], run["id"]] == [each.id for each in pending(site.site.config, site.folder)]
    assert (run["kind"], run["runs"], run["page"]) == ("run", ["1"], "address") and "age" in run["text"]


@pytest.mark.slow
def test_a_running_site_serves_the_page_that_site_yaml_asks_for(tmp_path):
    def ports(count):
        until(lambda: service.output.count("its page is") == count)
        return list(map(int, re.findall(r"its page is http://127.0.0.1:(\d+)/", service.output)))

    service, (stated,) = Service(tmp_path), free_ports(1)
    (tmp_path / "rows.csv").write_text("age\n61\nn.d.\n55\n")
    service.configure("data: {train: rows.csv}")
    login = {"Authorization": f"Bearer {stewards.add(service.folder, STEWARD)}"}
    try:
        service.start()
        assert "problem: the column 'age' is not numeric" in request(ports(1)[0], "/check", **login)[1]
        service.close()
        service.start()
        assert len(set(ports(2))) == 1
        service.configure(f"page: {stated}")
        assert request(ports(3)[-1], "/")[0] == 200 and ports(3)[-1] == stated
        with pytest.raises(ConnectionError):
            request(ports(3)[0], "/")
    finally:
        service.close()


def test_a_steward_withdraws_the_approval_of_a_study_that_has_ended(page):
    page.site.configure(ASKS)
    page.site.ask("ab", "analysis", study())
    assert "also holds if this study is repeated" in page.content.text
    assert page("/approve", {"value": page.pending[0]})[0] == 200 and page.site.status == RUNNING
    run = page.site.folder.run(page.site.folder.offers()[0])
    documents.write(run / "finished.json", {"result": "the study is complete"})
    assert run.name in page.content.values and page("/decline", {"value": run.name})[0] == 200
    assert not study_approvals.approvals(page.site.folder)
    assert f"{STEWARD} study approval withdrawn run 1" in Parsed(page("/report")[1]).text


def test_a_run_that_is_no_longer_offered_keeps_the_digest_of_its_code(page):
    site = page.site.site
    code = site.offer()
    page("/decline", {"value": "1"})
    offers = site.folder.offers()
    StatusFile(site.folder).update(None, offers, {offers[0].uid: as_reported(page.site.status)})
    site.folder.keep_inbox({"runs": [], "groups": {}})
    assert f"code {code}" in Parsed(page("/report")[1]).text
