# SPDX-License-Identifier: Apache-2.0
"""Federated statistics against pandas on the pooled rows."""

import codecs
import dataclasses
import gzip
import tracemalloc
from fractions import Fraction

import numpy as np
import pytest
from analysis_sites import statistics_of
from manual import example

import anabranch
from anabranch import AnabranchError, AnabranchWarning
from anabranch._questions import statistics
from anabranch._questions.disclosure.limits import NO_LIMITS
from anabranch._questions.stored import statistics as stored
from anabranch._questions.totals import spool
from anabranch._questions.totals.moments import Moments
from anabranch._questions.totals.query import Query
from anabranch._questions.totals.summary import as_frame, frame_for_app, require_all_numbers
from anabranch._tables import tables

pd = pytest.importorskip("pandas")
NUMERIC = {"time": None, "tiny": None, "skewed": (0, 5, 50), "constant": None, "empty": None}
CATEGORIES = {"ward": ["Süd", "NA", "unused"], "label": [0, 1]}


def frame_of(sources, numeric=(), categories=None, limits=NO_LIMITS, **more):
    return as_frame(statistics_of({f"site {index}": each for index, each in enumerate(sources)}, numeric,
                                  categories, limits, **more))


def frames(seed, sizes=(40, 700, 3001)):
    random = np.random.default_rng(seed)
    for site, rows in enumerate(sizes):
        frame = pd.DataFrame({
            "time": random.normal(1e9, 1, rows), "tiny": random.normal(-3e-15 * site, 1e-15, rows),
            "skewed": random.lognormal(0, 0.7, rows), "constant": 0.1, "empty": np.nan,
            "ward": random.choice(["Süd", "NA"], rows), "label": random.integers(0, 2, rows)})
        frame = frame.mask(random.random(frame.shape) < 0.1).assign(id=1)
        yield frame[random.permutation(frame.columns)]


def assert_equals_pandas(found, pooled):
    assert found["count"].to_dict() == pooled[found.index].count().to_dict()
    assert found["missing"].to_dict() == pooled[found.index].isna().sum().to_dict()
    for name in "time", "tiny", "skewed":
        values, row = pooled[name].dropna(), found.loc[name]
        assert (row["mean"], row["variance"]) == pytest.approx((values.mean(), values.var()), rel=1e-9, abs=0)
        assert row["counts"] == np.histogram(values, row["edges"])[0].tolist()
        assert row["above"] == (values > row["edges"][-1]).sum()
        for percent in 5, 50, 95:
            assert abs(row[f"{percent}%"] - values.quantile(percent / 100)) < 1e-6 * values.std()
    assert found.loc["constant", ["mean", "variance", "50%"]].tolist() == [0.1, 0, 0.1]
    assert found.loc["empty", ["mean", "std", "50%"]].isna().all()
    for name, values in CATEGORIES.items():
        assert found["categories"][name] == {str(each): (pooled[name] == each).sum() for each in values}


@pytest.mark.parametrize("seed", range(3))
def test_frames_and_files_give_the_pooled_statistics(seed, tmp_path, monkeypatch):
    pytest.importorskip("pyarrow")
    monkeypatch.setattr(tables, "CHUNK_CELLS", 2000)
    monkeypatch.setattr(statistics, "SORTED_AT_ONCE", 500)
    monkeypatch.setattr(statistics, "COLUMNS_AT_ONCE", 2 + seed)
    own = list(frames(seed))
    own[seed - 1].to_parquet(tmp_path / "rows")
    own[seed - 2].to_csv(tmp_path / "rows.csv")
    sources = own[seed], tmp_path / "rows", tmp_path / "rows.csv"
    assert_equals_pandas(frame_of(sources, NUMERIC, CATEGORIES), pd.concat(own))


@pytest.mark.full
def test_a_sites_memory_is_far_below_that_of_its_columns(tmp_path, monkeypatch):
    pytest.importorskip("pyarrow")
    monkeypatch.setattr(spool, "IN_MEMORY_BYTES", 1)
    rows = pd.DataFrame(np.random.default_rng(0).normal(size=(100_000, 24))).rename(columns=str)
    rows.to_parquet(tmp_path / "rows", row_group_size=5_000)
    tracemalloc.start()
    try:
        found = frame_of([tmp_path / "rows"], list(rows))
        assert tracemalloc.get_traced_memory()[1] < rows.to_numpy().nbytes / 2
    finally:
        tracemalloc.stop()
    assert found["50%"].tolist() == pytest.approx(rows.median().tolist(), rel=1e-7)


@pytest.mark.full
@pytest.mark.parametrize("masked", [False, True])
def test_counts_above_float32s_integers_are_exact(masked):
    own = [pd.DataFrame({"x": np.arange(rows) < rows - 2}) for rows in (2**24 + 5, 9, 11)]
    found = anabranch.simulate_statistics(own, {"x": (0, 1, 2)}, masked=masked).loc["x"]
    assert (found["count"], found["counts"]) == (2**24 + 25, [6, 2**24 + 19])
    assert found["mean"] == float(Fraction(2**24 + 19, 2**24 + 25))


def test_the_manuals_loader_scales_all_sites_alike(tmp_path):
    own = [pd.DataFrame({"age": ages, "creatinine": [1, 2, 4], "sex": sex, "readmitted": 0})
           for ages, sex in (([20, 30, 40], "F"), ([70, 80, 95], "M"))]
    found = frame_of(own, ["age", "creatinine"], {"sex": ["F", "M"]})
    exec(example("docs/tables.md", "def features("), app := {})
    own[0].to_csv(tmp_path / "rows.csv")
    first, _ = app["load_data"]({"train": tmp_path / "rows.csv"}, {}, found)["data"]
    both = pd.concat([first, app["features"](own[1], found)])
    assert both.mean().tolist() == pytest.approx([0, 0, 0.5, 0.5], abs=1e-6)
    assert both["age"].std() == pytest.approx(1)


def test_an_app_gets_no_nan_without_being_told():
    rows = pd.DataFrame({"age": np.arange(30.0), "rare": np.arange(30) == 7, "ward": [*"AB" * 14, "C", "A"]})
    sites = {"a": rows[:6], "b": rows[6:16], "c": rows[16:]}
    with pytest.raises(AnabranchError, match="the numbers of 'rare' are suppressed"):
        require_all_numbers(statistics_of(sites, ["age", "rare"]))
    require_all_numbers(result := statistics_of(sites, ["age"], {"ward": list("ABC")}))
    with pytest.warns(AnabranchWarning, match="lack 5%, 95%"), pytest.warns(AnabranchWarning, match="'ward'"):
        found = frame_for_app(result)
    assert found.filter(like="%").loc["age"].to_dict() == {"25%": 7.25, "50%": 14.5, "75%": 21.75}


CLEAN = "größe,ward,n\n1.5,Süd,1\n-0.25,,2\n,Nord,3\n1000.0,Süd,4\n"
EUROPEAN = CLEAN.replace(",", ";").replace(".", ",")


def site_values(tmp_path, content):
    (tmp_path / "rows").write_bytes(content.encode() if isinstance(content, str) else content)
    return statistics_of({"a": tmp_path / "rows"}, {"größe": (0, 2, 4)},
                         {"ward": ["Nord", "Süd"], "n": [1, 2]}, NO_LIMITS)["columns"]


@pytest.mark.parametrize("content", [
    EUROPEAN.encode("cp1252"), f"sep=;\n{EUROPEAN};;\n ; ;\n", codecs.BOM_UTF8 + CLEAN.encode(),
    CLEAN.replace(",", "\t").replace("\n", "\r\n").encode("utf-16"), CLEAN.replace("\n", "\r"),
    "\n,,\n" + CLEAN.replace("\n", "\n\n"), CLEAN.replace(",", " | "), CLEAN.replace("\n", ",,\n"),
    CLEAN.replace("ö", "o\u0308").replace("ü", "u\u0308"), gzip.compress(CLEAN.encode(), mtime=0),
    '"n","größe","ward"\n1.0,"1,5",Süd\n2.0,"-0,25",NA\n3.0,N/A,"Nord"\n4.0,1E3,Süd',
], ids=range(11))
def test_a_file_reads_like_a_clean_one(tmp_path, content):
    clean = site_values(tmp_path, CLEAN)
    assert [clean[0][key] for key in ("below", "counts", "above")] == [1, [0, 0, 0, 1], 1]
    assert (clean[2]["categories"], clean[2]["other"]) == ({"1": 1, "2": 1}, 2)
    assert site_values(tmp_path, content) == clean


@pytest.mark.parametrize(("content", "message"), [
    (CLEAN.replace("größe", "size"), "'größe' is missing"),
    (CLEAN.replace(",n\n", ",ward\n"), "'ward' appears twice"),
    (CLEAN.replace("1.5", "Meier"), "'größe' is not numeric"),
    (CLEAN.replace("1.5", "inf"), "'größe' has a value that is infinite"),
    (CLEAN.replace("1.5", "1,5"), "another number of fields"),
    (CLEAN + "7,Meier", "another number of fields"),
    (CLEAN.replace("Nord", '"Nord'), "not a readable"),
    (EUROPEAN.replace("1000,0", "1.000"), "'größe' has commas and points"),
    ('größe,ward,n\n"1,200",Süd,1\n7,Süd,1\n8,Süd,1', "or thousands separators"),
    ("größe;ward;n\n1.200;Süd;1\n950;Süd;1\n2.300;Süd;1", "or thousands separators"),
    (b"PK\3\4", "damaged or cut off"),
    ("", "'größe' is missing"),
])
def test_a_wrong_table_is_refused_without_telling_its_values(tmp_path, content, message):
    with pytest.raises(tables.TableError) as raised:
        site_values(tmp_path, content)
    assert message in raised.value.shared and "meier" not in raised.value.shared.lower()


def test_one_column_shows_the_decimal_mark_for_another(tmp_path):
    for text in "a;b\n" + "0.5;1.125\n" * 3, "a|b\n" + "0,5|1,125\n" * 3:
        (tmp_path / "rows").write_text(text)
        assert frame_of([tmp_path / "rows"], {"a": (0, 1), "b": None})["mean"]["b"] == 1.125


def test_codes_that_only_look_like_the_same_number_stay_apart(tmp_path):
    (tmp_path / "rows").write_text("code;n\n250.1;1\n250.10;1\n0250.1;1\n250,1;1\n01;1\n1e0;1\n1,0;1")
    found = frame_of([tmp_path / "rows"], (), {"code": ["250.1", "1"]}).loc["code"]
    assert (found["categories"], found["other"]) == ({"250.1": 2, "1": 1}, 4)


def test_categories_match_in_the_type_of_their_column():
    frame = pd.DataFrame({"dose": np.float32([0.1, 0.1, 0.2]), "ward": [b"a", b"b", b"\xff"]})
    frame["nullable"] = frame["dose"].astype("Float32")
    found = frame_of([frame], (), {"dose": [0.1], "nullable": [0.2], "ward": ["a"]})
    assert list(found["categories"]) == [{"0.1": 2}, {"0.2": 1}, {"a": 1}]
    assert list(found["other"]) == [1, 2, 2]


def test_one_column_cannot_be_asked_for_twice():
    with pytest.raises(AnabranchError, match="'größe' is named twice"):
        Query.of("rows", {"größe": (0, 9), "gro\u0308ße ": (1, 9)}, {})


def test_quantiles_that_an_outlier_has_blurred_in_layout_1_get_a_warning():
    query = dataclasses.replace(Query.of("rows", ["age"], {}), layout=1)
    ages = [*range(20, 90)] * 10 + [999999]
    moments = Moments()
    moments.add(np.array(ages, float))
    edges = query.columns[0].edges(np.mean(ages), np.var(ages, ddof=1))
    note, = stored.summarize(query, [
        {"rows": [701], "age: count": [701], "age: sum": [moments.sum], "age: squares": [moments.squares]},
        {"age: histogram": np.histogram(ages, [-np.inf, *edges, np.inf])[0].tolist()}])["notes"]
    assert "'age' lie between 0 and 5000" in note


def test_a_simulation_names_the_site_with_a_wrong_table():
    with pytest.raises(AnabranchError, match="^west: the column 'age' is not numeric"):
        anabranch.simulate_statistics({"east": pd.DataFrame({"age": [1, 2, 3]}),
                                       "west": pd.DataFrame({"age": ["1", "2", "old"]})}, ["age"])
