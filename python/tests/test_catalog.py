# SPDX-License-Identifier: Apache-2.0
"""What a site's catalog holds, and what it must not."""

import json
import pathlib
import types

import pytest

from anabranch import AnabranchError
from anabranch._commands.site_check import check
from anabranch._site import catalog, mailbox
from anabranch._site.catalog import CatalogWatch, catalog_of
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.policy.site_rules import Grant, grants
from anabranch._site.status_log import StatusLog
from anabranch._tables.descriptions import describe
from anabranch._tables.table_format import declared

HEADER = "name;age;Geschlecht;creatinine;admitted"
ROWS = [f"Patient {row};{40 + row};{'wm'[row % 2]};{70 + row},5;{1 + row % 28}.03.2024" for row in range(30)]
TABLES = ("tables: {train: {rename: {Geschlecht: sex}, columns: {creatinine: {multiply: 1/88.4, unit: mg/dl},"
          " sex: {values: {w: F, m: M}, categories: [F, M]}}}}\n")


def permission(researchers, columns, kinds="glm", until="2999-01-01"):
    return (f"{{researchers: [{researchers}], datasets: [train], columns: {columns}, kinds: [{kinds}], "
            f"until: {until}}}")


@pytest.fixture
def site(tmp_path):
    def write(text="", lines=(HEADER, *ROWS)):
        (tmp_path / "train.csv").write_text("\n".join(lines))
        (tmp_path / "site.yaml").write_text(f"data: {{train: train.csv}}\n{text}")
        return SiteConfig.read(tmp_path / "site.yaml")

    return write


def whole(config):
    with declared(config.tables):
        return describe(config.data["train"], [], True, catalog.FEWEST_CELLS)["all"]


def test_it_has_the_permitted_columns_of_each_researcher(site):
    config = site(TABLES + f"permissions:\n  secret-study: {permission('alice', '[age, sex, weight]')}\n"
                           f"  other: {permission('bob', '[creatinine]')}\n"
                           f"  ended: {permission('carol', '[name]', until='2020-01-01')}\n"
                           f"  app: {permission('dave', 'all', 'training')}")
    stored = json.loads((pathlib.Path(__file__).parent / "fixtures/catalog-1/catalog.json").read_text())
    assert catalog_of(config)["tables"] == stored["tables"]


@pytest.mark.parametrize("text, expected", [
    ("", []),
    ("where: {train: [age]}", []),
    ("statistics: {train: [age]}\nanalyses: {train: {cox: [sex, age]}}", [(None, ["age", "sex"])]),
    ("statistics: {train: [age]}\nresearchers: [bob]", [(["bob"], ["age"])]),
    ("statistics: {train: [age]}\nprivacy: {noise: clients}", []),
    (f"permissions: {{a: {permission('al, bob', 'all')}}}\nresearchers: [bob]", [(["bob"], None)]),
    (f"permissions: {{a: {permission('al', '[age, sex]')}}}\nanalyses: {{train: {{glm: [age, name]}}}}",
     [(["al"], ["age"])])])
def test_other_keys_limit_it_as_they_limit_a_question(site, text, expected):
    assert grants(site(text)) == [Grant("train", *each) for each in expected]


def test_a_site_can_withhold_it(site):
    assert catalog_of(site("statistics: {train: [age]}\nprivacy: {catalog: false}")) is None


@pytest.mark.parametrize("odd", ["Patient 7;n.d.;x;<5;unknown", "7;61,5;1;1.234,5;20240301", ";;;;"])
@pytest.mark.parametrize("keys", ["", TABLES])
def test_a_single_row_changes_nothing(site, odd, keys):
    expected = whole(site(keys))
    assert [each["type"] for each in expected] == ["text", "number", "text", "number", "date"]
    assert whole(site(keys, [HEADER, odd, *ROWS])) == whole(site(keys, [HEADER, *ROWS[1:], odd])) == expected


def test_few_cells_give_no_type(site):
    lines = ["age,rare", *(f"{row},{'positive' * (row < 19)}" for row in range(40))]
    assert whole(site("", lines)) == [{"name": "age", "type": "number"}, {"name": "rare"}]


@pytest.mark.parametrize("lines", [
    ROWS, ["Miller;NA;w;NA;NA", *ROWS], [f"Patient {row},ward {row}" for row in range(30)], ROWS[:3]])
def test_the_first_row_of_a_file_without_a_header_is_not_listed(site, lines):
    assert whole(site("", lines)) is None


def test_value_labels_are_not_listed(tmp_path):
    pd, pyreadstat = map(pytest.importorskip, ("pandas", "pyreadstat"))
    pyreadstat.write_dta(pd.DataFrame({"doctor": [1, 2] * 20}), file := tmp_path / "a.dta",
                         variable_value_labels={"doctor": {1: "Miller", 2: "Smith"}})
    assert describe(file, [], True, 20)["all"] == [{"name": "doctor", "type": "labeled"}]


def test_an_unreadable_table_keeps_the_listed_names_and_a_long_list_is_left_out(site):
    config = site("statistics: {train: [age]}")
    config.data["train"].unlink()
    assert catalog_of(config)["tables"][0]["columns"] == [{"name": "age"}]

    config = site(f"statistics: {{train: [{', '.join(f'gene-{each}' for each in range(2000))}]}}")
    config.data["train"].unlink()
    [table] = catalog_of(config)["tables"]
    assert (table["columns"], table["isComplete"]) == ([], False)


def test_it_is_withdrawn_at_each_change_until_it_has_been_read_again(site, monkeypatch):
    settings = types.SimpleNamespace(config=site("statistics: {train: [age]}"), is_changing=False,
                                     is_broken=False)
    watch, meanwhile = CatalogWatch(settings), []
    monkeypatch.setattr(catalog, "catalog_of", lambda _: meanwhile.append(watch.current) or len(meanwhile))
    watch.update()
    watch.update()
    assert watch.current == 1

    settings.config.data["train"].write_text("age\n")
    watch.update()
    assert watch.current == 2
    settings.is_changing = True
    assert watch.current is None
    settings.config, settings.is_changing = site("statistics: {train: [sex]}"), False
    assert watch.current is None
    watch.update()
    assert (watch.current, meanwhile) == (3, [None] * 3)


def test_it_is_logged_once_and_never_sent_unlogged():
    lines, report = [], {"runs": {}, "catalog": {"id": "a", "tables": []}}
    log = StatusLog(lambda record, **fields: lines.append((record, fields)))
    assert log.permitted(report) == log.permitted(report) == report
    assert lines == [("status", {"runs": {}}), ("catalog", report["catalog"])]

    def full(record, **fields):
        raise AnabranchError("the disk is full")

    assert StatusLog(full).permitted(report) == {"runs": {}}


def test_only_heartbeats_repeat_it(monkeypatch):
    box, report = mailbox.Mailbox.__new__(mailbox.Mailbox), {"catalog": {"id": "a", "tables": []}}
    box._fields = None
    assert box._abridged(report) == report
    box._fields = report
    assert box._abridged(report) == {"catalog": {"id": "a"}}
    monkeypatch.setattr(mailbox, "HEARTBEAT_SECONDS", 0)
    assert box._abridged(report) == report


def test_site_check_names_a_value_outside_the_declared_categories(site, capsys):
    check(site(TABLES))
    assert "outside of its categories" not in capsys.readouterr().out
    check(site(TABLES, [HEADER, *ROWS, "Patient;50;d;80;1.03.2024"]))
    assert "the column 'sex' has d outside of its categories" in capsys.readouterr().out
