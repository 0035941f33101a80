# SPDX-License-Identifier: Apache-2.0
"""What site.yaml alone permits. test_site_permissions.py has a site that acts on it."""

import dataclasses
import datetime
import random
import time

import pytest

from anabranch import AnabranchError
from anabranch._questions.analyses.definition import VERSION, Analysis
from anabranch._questions.disclosure.limits import Limits
from anabranch._questions.totals.query import Query
from anabranch._site.policy import permissions
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.policy.site_rules import conflicts, limits_of, objection

DATA = "data: {train: train.csv, labs: labs.csv}\n"


def permission(name="sepsis", **changes):
    fields = {"researchers": "[alice]", "datasets": "[train]", "columns": "[age, sex, died]",
              "kinds": "[glm, statistics]", "until": "2999-01-01"} | changes
    return f"  {name}:\n" + "".join(f"    {key}: {value}\n" for key, value in fields.items()
                                    if value is not None)


def glm(*terms, dataset="train"):
    return Analysis.of({"kind": "glm", "family": "binomial", "outcome": "died", "terms": terms,
                        "dataset": dataset}).run_input()


def query(*columns, dataset="train"):
    return dataclasses.asdict(Query.of(dataset, columns, None))


@pytest.fixture
def read(tmp_path):
    def read(*named, more=""):
        section = "permissions:\n" * bool(named) + "".join(named)
        (tmp_path / "site.yaml").write_text(f"{DATA}{more}\n{section}", "utf-8")
        return SiteConfig.read(tmp_path / "site.yaml")

    return read


def test_a_run_fits_one_whole_permission_and_a_refusal_shows_no_other(read):
    chance, accepted = random.Random(95), 0
    pools = {"researchers": ["ann", "bo", "cy"], "datasets": ["train", "labs"],
             "columns": ["c1", "c2", "c3"], "kinds": ["glm", "statistics", "cox"]}
    for _ in range(30):
        stated = [{key: chance.sample(pool, chance.randint(1, len(pool))) for key, pool in pools.items()}
                  | {"until": chance.choice(["2001-01-01", "2999-01-01", "2999-01-01"])} for _ in range(3)]
        for each in stated:
            each["columns"] += ["died"]
        texts = [permission(f"secret{index}", **each) for index, each in enumerate(stated)]
        config, who = read(*texts), chance.choice(pools["researchers"])
        own = [text for text, each in zip(texts, stated, strict=True) if who in each["researchers"]]
        without_others = read(*own, permission("other", researchers="[nobody]"))
        for _ in range(20):
            kind, dataset = chance.choice(["glm", "statistics"]), chance.choice(pools["datasets"])
            columns = chance.sample(pools["columns"], chance.randint(1, 2))
            task, given = ("analysis", glm) if kind == "glm" else ("statistics", query)
            run = task, given(*columns, dataset=dataset), who, "plain"
            found = objection(config, *run)
            assert (found is None) == any(
                who in each["researchers"] and dataset in each["datasets"] and kind in each["kinds"]
                and set(columns) <= set(each["columns"]) and each["until"] > "2100" for each in stated)
            assert str(found) == str(objection(without_others, *run)) and "secret" not in str(found)
            assert found is None or found.remedy.startswith("ask the site")
            accepted += found is None
    assert 100 < accepted < 500


def test_columns_of_two_permissions_do_not_add_up(read):
    config = read(permission(columns="[age, died]"), permission("renal", columns="[crp, died]"))
    found = objection(config, "analysis", glm("age", "crp"), "alice", "plain")
    assert "crp together with the run's other columns" in found.cause
    found = objection(read(permission(columns="[died]")), "analysis", glm("age:sex"), "alice", "plain")
    assert found.remedy == "ask the site to permit age and sex, or leave them out"


@pytest.mark.parametrize("more, cause, warning", [
    ("", None, None),
    ("researchers: [bob]", "researchers in site.yaml lacks alice", "does not apply to alice"),
    ("analyses.train.glm: [sex, died]", "analyses.train.glm in site.yaml lacks age", "analyses.train.glm"),
    ("analyses.labs.cox: [age, died]", "analyses.train.glm in site.yaml lacks", "lists no column"),
    ("analyses:", "analyses.train.glm in site.yaml lacks", "lists no column"),
    ("analyses.train.glm: [age, sex, died, crp]", None, None),
    ("statistics.train: [age]", None, "limited by statistics.train"),
    ("privacy.noise: clients", "requires noise", "permits only training")])
def test_other_keys_limit_a_permission_and_the_site_is_told(read, more, cause, warning):
    config = read(permission(), more=more)
    found = objection(config, "analysis", glm("age"), "alice", "plain")
    assert cause in found.cause and found.remedy if cause else found is None
    assert [warning in each for each in conflicts(config)] == [True] * bool(warning)


def test_other_keys_do_not_widen_a_permission(read):
    config = read(permission(), more="researchers: [alice, bob]\nanalyses.train.glm: [age, died, crp]")
    assert objection(config, "analysis", glm("age"), "alice", "plain") is None
    assert objection(config, "analysis", glm("age"), None, "plain") is None
    for run in [("analysis", glm("crp"), "alice"), ("analysis", glm("age"), "bob"),
                ("analysis", glm("age"), "operator"), ("training", None, "alice")]:
        assert objection(config, *run, "plain")


def test_only_a_permission_for_all_columns_covers_an_app_that_opens_files(read):
    fitted = {"analysis": glm("age"), "fit": {"params": [0, 1]}, "dataset": "train", "version": VERSION}
    own = Analysis.of({"kind": "app", "columns": ["age"]}).run_input()
    some, every = (read(permission(kinds="[evaluation, app]", columns=each))
                   for each in ("[age, died]", "all"))
    assert objection(some, "evaluation", fitted, "alice", "plain") is None
    assert objection(some, "analysis", own, "alice", "plain", has_app=True) is None
    assert objection(some, "analysis", own | {"columns": ["crp"]}, "alice", "plain", has_app=True)
    assert "can read all columns" in objection(some, "evaluation", None, "alice", "plain", has_app=True).cause
    assert objection(every, "evaluation", None, "alice", "plain", has_app=True) is None
    assert objection(read(permission(columns="[all]")), "statistics", query("age"), "alice", "plain")


@pytest.fixture
def berlin(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.skipif(not hasattr(time, "tzset"), reason="sets the time zone")
@pytest.mark.parametrize("until, end", [
    ("2030-06-30", "2030-06-30 22:00"), ("'2030-06-30'", "2030-06-30 22:00"),
    ('"2030-1-5"', "2030-01-05 23:00"), ("2030-06-30 17:00", "2030-06-30 15:00"),
    ("2030-06-30 00:00:00", "2030-06-29 22:00"), ("2030-06-30T17:00:30Z", "2030-06-30 17:00:30"),
    ("2030-06-30 17:00 UTC", "2030-06-30 17:00"), ("2030-06-30t17:00:00.10-05:30", "2030-06-30 22:30"),
    ("2030-06-30 9:00:00 +9", "2030-06-30 00:00"), ("!!timestamp 2028-02-29", "2028-02-29 23:00")])
def test_the_last_day_is_included_in_local_time(read, monkeypatch, berlin, until, end):
    config, ends_at = read(permission(until=until)), datetime.datetime.fromisoformat(f"{end}+00:00")
    monkeypatch.setattr(permissions, "time", lambda: ends_at.timestamp() - 0.5)
    assert objection(config, "statistics", query("age"), "alice", "plain") is None
    monkeypatch.setattr(permissions, "time", ends_at.timestamp)
    assert "has ended" in objection(config, "statistics", query("age"), "alice", "plain").cause
    assert "sepsis has ended" in next(conflicts(config))


@pytest.mark.parametrize("until, has_ended", [
    ("9999-12-31", False), ("9999-12-31 23:59:59-12:00", False), ("0001-01-01 00:00+14", True)])
def test_distant_dates_work(read, until, has_ended):
    assert read(permission(until=until)).permissions[0].has_ended == has_ended


@pytest.mark.parametrize("text, message", [
    *((permission(until=each), r"permissions.sepsis.until is .* year-month-day") for each in (
        "30.06.2030", "06/07/2030", "2030", "2030-02-30", "2030-06-30 25:00", "never", "[2030-06-30]",
        "2030-06-30 17:00 CEST", "2030-06-30 17:00+25")),
    *((permission(**{key: value}), f"permissions.sepsis.{key} is {what}: state it")
      for key in permissions.EXAMPLES
      for value, what in ((None, "missing"), ("[]", "empty"), ("", "empty"), ("{}", "empty"))),
    (permission(colums="[crp]"), "unknown key 'permissions.sepsis.colums'. The keys of a permission are"),
    (permission(columns="{train: [age]}"), "unknown key 'permissions.sepsis.columns.train'"),
    (permission(datasets="[trian]"), "sepsis.datasets has 'trian', but data has train, labs"),
    (permission(kinds="[logistic]"), "sepsis.kinds has the unknown kind 'logistic': choose from statistics"),
    (permission(researchers="[Alice Smith]"), "cannot be a researcher's name"),
    (permission(researchers="all"), "cannot be a researcher's name"),
    (permission(columns="[age, sex, age]"), "sepsis.columns has 'age' twice"),
    (permission(columns="age,,sex"), "sepsis.columns has an empty name"),
    (permission(kinds="[glm, training]"), "sepsis.columns cannot limit training"),
    (permission() + permission(), "line 10: permissions.sepsis is set twice"),
    (permission(until=None) + "  sepsis: {until: 2999-01-01}", "permissions.sepsis is set twice"),
    *((each, "permissions has no named permission") for each in (" ", "  []", "  {}", "  - name: a", "  a")),
    *((each, "is not a named permission") for each in ("  a:", "  a: {}", "  researchers: [alice]"))])
def test_a_mistake_is_explained(read, text, message):
    with pytest.raises(AnabranchError, match=f"site.yaml.*{message}"):
        read(text)


def test_permissions_can_have_any_name_and_share_their_keys(read):
    config = read(permission("EK 2026.14/ü").replace(":\n", ": &first\n", 1),
                  "  2027: {<<: *first, researchers: 'bob, cy'}")
    assert [(each.name, each.researchers) for each in config.permissions] == [
        ("EK 2026.14/ü", ["alice"]), ("2027", ["bob", "cy"])]


def test_the_pooled_limit_and_the_sites_own_can_be_set_together(read):
    config = read(more="privacy.min_pooled_cell: 12")
    masked, plain = limits_of(config, True), limits_of(config, False)
    assert (masked.own, masked.pooled, plain.own, plain.pooled) == (1, 12, 12, 12)
    assert limits_of(read(more="privacy.min_cell: 7"), False) == Limits(7, False)
    both = read(more="privacy: {min_pooled_cell: 9, min_cell: 5}")
    assert (both.min_pooled_cell, both.min_cell) == (9, 5)
    with pytest.raises(AnabranchError, match="from 1"):
        read(more="privacy: {min_pooled_cell: 0}")


def test_the_advice_for_an_ended_permission_keeps_the_site_closed(read):
    warning, = conflicts(read(permission(until="2020-02-02")))
    assert "remove it" not in warning and "leave it in place" in warning


@pytest.mark.parametrize("privacy, consents", [
    ("{}", False), ("{min_cell: 10}", False), ("{min_pooled_cell: 2}", False),
    ("{min_cell: 10, allow_small_tree_cells: true}", True)])
def test_no_limit_on_cells_refuses_permitted_trees(read, privacy, consents):
    config = read(permission(kinds="[glm, boosting]"), more=f"privacy: {privacy}")
    trees = Analysis.of({"kind": "boosting", "objective": "binary:logistic", "outcome": "died",
                         "terms": ["age"]})
    assert not objection(config, "analysis", trees.run_input(), "alice", "plain")
    assert not list(conflicts(config))
    assert limits_of(config, True).shows_tree_cells == consents


def test_an_empty_mapping_restricts_only_the_lists_of_what_may_leave(tmp_path):
    (file := tmp_path / "site.yaml").write_text("privacy: {metrics: {}}\nresearchers: {}\nmax_memory: {}\n")
    config = SiteConfig.read(file)
    assert (config.privacy["metrics"], config.researchers, config.max_memory) == ([], None, None)
