# SPDX-License-Identifier: Apache-2.0
"""A dataset can be a SQL query, whose snapshot is read like a file."""

import contextlib
import os
import pathlib
import socket
import sqlite3
import subprocess
import tempfile

import numpy as np
import pytest
from analysis_sites import fitted
from stated_tables import days, numbers, values

from anabranch._site import config_watch, snapshots
from anabranch._site.policy.site_config import SiteConfig
from anabranch._site.site_folder import SiteFolder
from anabranch._tables import sql_snapshot
from anabranch._tables.table_format import declared
from anabranch.errors import AnabranchError

pd, sqlalchemy, pyreadstat = map(pytest.importorskip, ("pandas", "sqlalchemy", "pyreadstat"))
PASSWORD = "p@ss:w/örd 100%"
SQLITE = "database: 'sqlite:///clinic.db'"


def config_of(folder, text):
    folder.mkdir(exist_ok=True)
    (folder / "site.yaml").write_text(text, "utf-8")
    return SiteConfig.read(folder / "site.yaml")


def querying(folder, query, database=SQLITE, more=""):
    return config_of(folder, f'data: {{train: {{{database}, query: "{query}"}}}}\n{more}')


def execute(folder, script):
    with contextlib.closing(sqlite3.connect(folder / "clinic.db")) as connection:
        connection.executescript(script)


@pytest.fixture
def clinic(tmp_path, monkeypatch):
    monkeypatch.setattr(sql_snapshot, "MAX_BATCH_ROWS", 1)
    execute(tmp_path, "CREATE TABLE t (age, crp, note); "
                      "INSERT INTO t VALUES (NULL, 3.125, 'a:b'), (61, '<5', '5%'), (55.5, 7, NULL);")
    return tmp_path


@pytest.fixture(scope="module")
def postgres():
    """Yields the URL of a new server, without its password. PostgreSQL refuses to run as root."""
    tools = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"), default=None)
    if not tools:
        pytest.skip("needs Debian's package postgresql")
    with tempfile.TemporaryDirectory(dir="/tmp") as folder, socket.socket() as probe:
        def run(tool, *arguments):
            subprocess.run([tools / tool, "-D", f"{folder}/data", *arguments], check=True, cwd=folder,
                           user="nobody" if os.getuid() == 0 else None)

        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
        probe.close()
        os.chmod(folder, 0o777)
        pathlib.Path(folder, "password").write_text(PASSWORD, "utf-8")
        run("initdb", "-U", "study", "-A", "scram-sha-256", "--pwfile=password", "-E", "UTF8", "--no-sync")
        run("pg_ctl", "start", "-w", "-l", "log", "-o", f"-p {port} -k {folder} -c timezone=Europe/Berlin")
        try:
            yield f"postgresql://study@127.0.0.1:{port}/postgres"
        finally:
            run("pg_ctl", "stop", "-m", "immediate")


def test_a_column_may_change_its_type_between_chunks(clinic):
    config = querying(clinic, "SELECT * FROM t WHERE note IS NULL OR note LIKE '%:b' OR age > 0;",
                      more="tables: {train: {columns: {crp: {values: {<5: 2.5}}}}}")
    snapshots.take_missing(config)
    with declared(config.tables):
        assert numbers(config.data["train"], "age") == [None, 61, 55.5]
        assert numbers(config.data["train"], "crp") == [3.125, 2.5, 7]


def test_a_snapshot_stays_until_a_refresh_succeeds(clinic):
    config = querying(clinic, "SELECT age FROM t")
    snapshots.take_missing(config)
    execute(clinic, "DELETE FROM t WHERE age = 61; ALTER TABLE t RENAME TO u")
    snapshots.take_missing(config)
    with pytest.raises(AnabranchError, match="data.train: the query has failed: no such table: t"):
        snapshots.refresh(config, "train")
    assert numbers(config.data["train"], "age") == [None, 61, 55.5]
    changed = querying(clinic, "SELECT age FROM u")
    assert snapshots.refresh(changed, "train") == 2 and not config.data["train"].exists()


def test_a_run_that_has_begun_keeps_its_snapshot(clinic, monkeypatch):
    config = querying(clinic, "SELECT age FROM t")
    snapshots.take_missing(config)
    folder = SiteFolder(config.state)
    folder.keep_inbox({"groups": {}, "runs": [{
        "id": 7, "uid": "a" * 16, "state": "running", "app": "risk", "code": "b" * 64, "signatures": [],
        "extra": {}, "protection": "plain", "noise": "none", "seed": 1, "group": None}]})
    assert snapshots.refresh(config, "train") == 3
    run, write = folder.run(folder.offers()[0]), snapshots.write_snapshot
    execute(clinic, "DELETE FROM t")
    monkeypatch.setattr(snapshots, "write_snapshot", lambda *given: run.mkdir() or write(*given))
    with pytest.raises(AnabranchError, match="run 7 may be reading"):
        snapshots.refresh(config, "train")
    assert len(numbers(config.data["train"], "age")) == 3


def test_a_changed_query_pauses_a_running_site_until_the_refresh(clinic, monkeypatch):
    monkeypatch.setattr(config_watch, "SETTLE_SECONDS", 0)
    snapshots.take_missing(config := querying(clinic, "SELECT age FROM t"))
    watch = config_watch.ConfigWatch(config, (said := []).append)
    changed = querying(clinic, "SELECT crp FROM t")
    watch.refresh(), watch.refresh()
    assert watch.is_broken and "anabranch site refresh" in said[-1]
    snapshots.refresh(changed, "train")
    watch.refresh()
    assert not watch.is_broken and watch.config == changed


@pytest.mark.parametrize(("query", "database", "cause"), [
    ("DELETE FROM t RETURNING age", SQLITE, "readonly"), ("SELECT age, age FROM t", SQLITE, "'age' twice"),
    ("SELECT 1", "database: 'sqlite:///other.db'", "there is no database"),
    ("SELECT 1", "database: 'postgresql://a:s3cr/et@127.0.0.1/b'", "contains a password"),
    ("SELECT 1", "database: 'mssql://127.0.0.1/b?odbc_connect=PWD%3Ds3cr'", "contains a password"),
    ("SELECT 1", f"{SQLITE}, password: s3cr", "password is not a setting"),
    ("SELECT 1", f"{SQLITE}, password_variable: s3cr", "is not set"),
    ("SELECT 1", f"{SQLITE}, password_file: none.txt", "cannot be read"),
    ("SELECT 1", "database: clinic.db", "must be a URL"), ("SELECT 1", "database: 'nosql://'", "nosql")])
def test_a_wrong_query_is_explained_without_a_password(clinic, query, database, cause):
    with pytest.raises(AnabranchError, match=cause) as raised:
        snapshots.take_missing(querying(clinic, query, database))
    assert "s3cr" not in str(raised.value) and not list(clinic.rglob("*.parquet*"))
    assert [each.name for each in clinic.glob("*.db")] == ["clinic.db"]


@pytest.mark.full
def test_postgresql_types_keep_their_meaning(postgres, tmp_path, monkeypatch):
    database = f"database: '{postgres}', password_variable: SECRET"
    config = querying(tmp_path, "SELECT 1.10::numeric AS x, 0.1::real AS y, true AS died, 7 % 4 AS rest, "
                      "'2024-03-04 23:00Z'::timestamptz AS admitted, '2024-03-07'::date AS left, "
                      "9007199254740993::numeric AS id, NULL AS nothing", database)
    monkeypatch.setenv("SECRET", "study")  # the server's answer names the user
    with pytest.raises(AnabranchError, match="password authentication failed") as raised:
        snapshots.take_missing(config)
    assert "study" not in str(raised.value)
    monkeypatch.setenv("SECRET", PASSWORD)
    snapshots.take_missing(config)
    file = config.data["train"]
    assert [numbers(file, name)[0]
            for name in ("x", "y", "died", "rest", "nothing")] == [1.1, 0.1, 1, 3, None]
    assert days(file, "admitted") + days(file, "left") == ["2024-03-05", "2024-03-07"]
    assert values(file, "id", "9007199254740992", "9007199254740993") == ["9007199254740993"]


@pytest.mark.parametrize("server", [None, pytest.param("postgres", marks=pytest.mark.full)])
def test_four_sites_with_their_own_formats_give_the_pooled_fit(request, tmp_path, server):
    formulas, random = pytest.importorskip("statsmodels.formula.api"), np.random.default_rng(5)
    rows = pd.DataFrame({"creatinine": random.lognormal(0.2, 0.4, 900).round(1),
                         "temperature": random.normal(37.5, 1, 900).round(1),
                         "crp": np.where((crp := random.lognormal(2.5, 1, 900).round(1)) < 5, 2.5, crp),
                         "sex": random.choice(["F", "M"], 900)})
    rows["died"] = (random.logistic(size=900) < rows["creatinine"] - 1.5).astype(int)
    rows.loc[random.random(900) < 0.05, "temperature"] = None
    a, b, c, d = rows[:400], rows[400:650], rows[650:840], rows[840:]

    a.to_csv(tmp_path / "a.csv.zip", index=False)
    b.assign(creatinine=(b["creatinine"] * 88.4).round(2), crp=b["crp"].astype(object).replace(2.5, "<5"),
             sex=b["sex"].map({"F": "w", "M": "m"}), died=b["died"].map({0: "nein", 1: "ja"})).rename(
        columns={"sex": "Geschlecht"}).to_excel(tmp_path / "b.xlsx", index=False, startrow=2)
    pyreadstat.write_dta(c.assign(temperature=(c["temperature"] * 1.8 + 32).fillna(999),
                                  sex=c["sex"].map({"M": 1, "F": 2}), died=2 - c["died"]), tmp_path / "c.dta",
                         variable_value_labels={"sex": {1: "M", 2: "F"}, "died": {1: "dead", 2: "alive"}})
    url = request.getfixturevalue(server) if server else f"sqlite:///{tmp_path.as_posix()}/d.db"
    (tmp_path / "password").write_text(f"{PASSWORD}\n", "utf-8")
    engine = (sqlalchemy.create_engine(sqlalchemy.make_url(url).set(password=PASSWORD)) if server
              else sqlalchemy.create_engine(sqlalchemy.URL.create("sqlite", database=f"{tmp_path}/d.db")))
    d.assign(crp=d["crp"] / 10, died=d["died"] == 1).to_sql("stays", engine, index=False)
    engine.dispose()
    database = f"database: '{url}', password_file: ../password" if server else "database: 'sqlite:///../d.db'"

    configs = {name: config_of(tmp_path / name, f"data: {{train: {data}}}\ntables: {{train: {{{keys}}}}}")
               for name, data, keys in [
        ("a", "../a.csv.zip", ""),
        ("b", "../b.xlsx",
         "rename: {Geschlecht: sex}, columns: {creatinine: {multiply: 1/88.4}, crp: {values: "
                           "{<5: 2.5}}, sex: {values: {w: F, m: M}}, died: {values: {ja: 1, nein: 0}}}"),
        ("c", "../c.dta", "columns: {temperature: {missing: 999, multiply: 5/9, add: -160/9}, "
                          "died: {values: {dead: 1, alive: 0}}}"),
        ("d", f"{{{database}, query: SELECT * FROM stays}}", "columns: {crp: {multiply: 10}}")]}
    snapshots.take_missing(configs["d"])
    with declared({path: each for config in configs.values() for path, each in config.tables.items()}):
        result = fitted({name: config.data["train"] for name, config in configs.items()},
                        {"kind": "glm", "family": "binomial", "outcome": "died",
                         "categories": {"sex": ["F", "M"]},
                         "terms": ["sex", "creatinine", "temperature", "crp"]})
    pooled = formulas.logit("died ~ sex + creatinine + temperature + crp", rows).fit(disp=False)
    np.testing.assert_allclose(result.params, pooled.params, rtol=1e-9)
    np.testing.assert_allclose(result.bse, pooled.bse, rtol=1e-9)
