# SPDX-License-Identifier: Apache-2.0
"""The tests of proportional hazards, against `cox.zph` of R's survival 3.8."""

import json
import pathlib
import tarfile
import types

import numpy as np
import pytest
from analysis_sites import fitted, pd, sums_of

import anabranch
from anabranch._commands import site_export
from anabranch._questions.disclosure.limits import NO_LIMITS

COX = {"kind": "cox", "time": "days", "event": "died"}
STAGES, SEXES = {"stage": ["i", "ii", "iii"]}, {"sex": ["F", "M"]}
MODELS = {
    "categories": {"terms": ["dose", "stage"], "categories": STAGES},
    "strata and entry": {"terms": ["dose", "stage"], "strata": ["sex"], "entry": "entered",
                         "categories": STAGES | SEXES},
    "spline": {"terms": ["curve", "sex"], "categories": SEXES, "errors": "robust",
               "derive": {"curve": {"spline": "dose", "knots": [2, 4, 6, 8]}}},
    "products": {"terms": ["dose", "stage", "dose:stage"], "categories": STAGES}}
# The statistics for `sites()`, with terms = FALSE and TRUE:
#   m <- mean(sqrt(days[died == 1]))^2
#   cox.zph(coxph(Surv(days, died) ~ ... + strata(site)), transform = function(t) t / (t + m))
BY_R = {
    "categories": {"dose": (18.1755752, 1), "stage[T.ii]": (0.0126227531, 1),
                   "stage[T.iii]": (0.612235725, 1), "stage": (0.699966125, 2), "all terms": (18.9264716, 3)},
    "strata and entry": {"dose": (10.3670542, 1), "stage[T.ii]": (1.23149884, 1),
                         "stage[T.iii]": (0.00267295341, 1), "stage": (1.67586381, 2),
                         "all terms": (12.0538593, 3)},
    "spline": {"curve[0]": (18.0712176, 1), "curve[1]": (22.9713151, 1), "curve[2]": (21.579801, 1),
               "sex[T.M]": (0.195396131, 1), "curve": (26.1669224, 3),
               "all terms": (26.779097, 4)},
    "products": {"dose": (18.0312034, 1), "stage[T.ii]": (0.0212902543, 1), "stage[T.iii]": (0.641585154, 1),
                 "dose:stage[T.ii]": (1.71049232, 1), "dose:stage[T.iii]": (4.68504303, 1),
                 "stage": (0.713622181, 2), "dose:stage": (9.25720945, 2), "all terms": (19.2232922, 5)}}


def sites(rows=(30, 170, 400), step=15):
    """The dose acts only in the first 200 days. Times are tied, and some are very long."""
    random, found = np.random.RandomState(5), {}  # this generator's stream never changes
    for index, size in enumerate(rows):
        dose, stage = random.uniform(0, 10, size).round(1), random.randint(0, 3, size)
        early = random.exponential(400 * (1 + index) / np.exp(0.25 * (dose - 5) + 0.3 * stage))
        life = np.where(early < 200, early, 200 + random.lognormal(6 - 0.3 * stage, 2))
        seen = random.lognormal(8, 2, size)
        days = np.ceil(np.minimum(life, seen) / step) * step
        found[f"site-{index}"] = pd.DataFrame({
            "dose": dose, "stage": np.take(STAGES["stage"], stage), "sex": random.choice(SEXES["sex"], size),
            "days": days, "died": (life < seen) * 1, "family": np.arange(size) // 3,
            "entered": np.floor(np.minimum(days, 300) * random.random_sample(size) / step) * step})
    return found


@pytest.mark.parametrize("model", MODELS)
def test_each_coefficient_each_term_and_all_terms_have_the_statistic_of_r(model):
    found = fitted(sites(), COX | MODELS[model]).proportional_hazards
    assert found["term"].tolist() == list(BY_R[model])
    np.testing.assert_allclose(found[["statistic", "df"]], list(BY_R[model].values()), 1e-6)
    expected = pytest.importorskip("scipy.stats").chi2.sf(found["statistic"], found["df"])
    np.testing.assert_allclose(found["pvalue"], expected, 1e-9)


@pytest.mark.parametrize("unit", [1e-9, 86_400e9])
def test_the_unit_of_the_times_changes_nothing(unit):
    scaled = {name: rows.assign(days=unit * rows["days"]) for name, rows in sites().items()}
    found = fitted(scaled, COX | MODELS["categories"]).proportional_hazards
    np.testing.assert_allclose(found[["statistic", "df"]], list(BY_R["categories"].values()), 1e-6)


def test_the_size_of_the_sums_does_not_depend_on_the_events():
    small, large = (sums_of(sites(rows, 1), COX | MODELS["categories"])[1][-3:]
                    for rows in ((40, 40, 40), (400, 400, 400)))
    assert [list(map(len, each)) for each in small] == [list(map(len, each)) for each in large]


@pytest.mark.parametrize("day", [0, 30.7])
def test_events_at_a_single_time_have_no_test(day):
    rows = {name: own.assign(days=np.where(own["died"], day, 50)) for name, own in sites().items()}
    found = fitted(rows, COX | {"terms": ["dose"]}, NO_LIMITS)
    assert found.proportional_hazards["pvalue"].isna().all() and found.params.notna().all()


def test_clustered_rows_have_no_test_because_it_assumes_independence():
    found = fitted(sites(), COX | {"terms": ["dose"], "cluster": "family"})
    assert found.proportional_hazards is None and "independent rows" in found.summary()


@pytest.mark.parametrize("is_replayed", [False, True])
def test_a_stored_result_of_version_4_opens_without_its_approximate_tests(is_replayed, tmp_path):
    with tarfile.open(pathlib.Path(__file__).parent / "fixtures/analyses-4.tar.xz") as archive:
        archive.extractall(tmp_path, filter="data")
    stored = json.loads((tmp_path / "cox/result.json").read_text())
    assert stored["proportional_hazards"]
    with pytest.warns(anabranch.AnabranchWarning, match="tests of proportional hazards .* submit"):
        found = (anabranch.replay_analysis(tmp_path / "cox") if is_replayed
                 else anabranch.load_export(tmp_path / "cox").model)
    assert found.proportional_hazards is None and "Tests of proportional" not in found.summary()
    assert found.params.tolist() == stored["fit"]["params"]

    (draft := tmp_path / "draft").mkdir()
    run = types.SimpleNamespace(code=None, task="analysis", folder=tmp_path / "cox")
    with pytest.warns(anabranch.AnabranchWarning, match="tests of proportional hazards"):
        site_export._copy_results(None, run, {"input": None}, draft)
    assert (draft / "result.csv").exists() and not (draft / "proportional_hazards.csv").exists()
