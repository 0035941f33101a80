# SPDX-License-Identifier: Apache-2.0
"""What a site reviews, approves and refuses of a study. No run's process starts."""

from test_consent import asked  # noqa: F401
from test_site_permissions import hospital, supervised  # noqa: F401

from anabranch._questions.studies.given import read_question
from anabranch._site.gate import CONSENT, RUNNING, UNAPPROVED_RUN

ASKS = "analyses_need_approval: true\nwhere.train: [age]\n"
MODEL = {"kind": "glm", "family": "binomial", "outcome": "died", "terms": ["age"]}
TABLE = {"kind": "table1", "columns": ["age"]}


def study(least=18, **analyses):
    return read_question({"cohort": {"where": {"age": {"min": least}}},
                          "analyses": analyses or {"main": MODEL, "baseline": TABLE}}, False).run_input()


def newest(asked):  # noqa: F811
    return asked.hospital.review().rpartition("\nRun ")[2]


def test_one_approval_covers_a_study_and_its_repetitions(asked):  # noqa: F811
    asked.configure(ASKS)
    assert asked.ask("ab", "analysis", study()) == UNAPPROVED_RUN
    review = asked.hospital.review()
    assert review.count("uses only the rows in which age is at least 18") == 1
    assert "the analysis main:\n    method: glm" in review
    assert "also if it is repeated on changed data" in review

    assert asked.approve() == RUNNING == asked.ask("ab", "analysis", study())
    assert "repeats the study that this site has approved as run 1" in newest(asked)
    assert asked.ask("abc", "analysis", study()).state == "waiting"
    assert asked.ask("ab", "analysis", study(), submitter="bob") == UNAPPROVED_RUN
    assert asked.ask("ab", "analysis", study(), masked=False).code == CONSENT


def test_declining_a_run_withdraws_the_approval_of_its_study(asked):  # noqa: F811
    asked.configure(ASKS)
    asked.ask("ab", "analysis", study())
    assert asked.approve() == RUNNING == asked.ask("ab", "analysis", study())

    asked.hospital.command("decline", "2")
    assert asked.ask("ab", "analysis", study()) == UNAPPROVED_RUN


def test_the_review_of_an_amended_study_shows_only_the_difference(asked):  # noqa: F811
    asked.configure(ASKS)
    asked.ask("ab", "analysis", study(main=MODEL, baseline=TABLE, other=MODEL, old=TABLE))
    asked.approve()

    amended = study(main=MODEL | {"errors": "robust"}, baseline=TABLE, other=MODEL, new=TABLE)
    assert asked.ask("ab", "analysis", amended) == UNAPPROVED_RUN
    assert """\
  amends the study that this site has approved as run 1
  unchanged: baseline, other
  removed: old
  changed in main:
    - standard errors: classical
    + standard errors: robust
  the new analysis new:
""" in newest(asked) and "outcome" not in newest(asked)

    asked.ask("ab", "analysis", study(21))
    assert """\
  changed in main, baseline:
    - uses only the rows in which age is at least 18
    + uses only the rows in which age is at least 21
""" in newest(asked)
    asked.ask("ab", "analysis", amended, submitter="bob")
    assert "amends" not in newest(asked)


def test_a_site_refuses_only_the_analyses_that_it_does_not_permit(asked):  # noqa: F811
    asked.configure("where.train: [age]\n")
    secret = MODEL | {"terms": ["hiv"]}
    assert asked.ask("ab", "analysis", study(main=MODEL, secret=secret)) == RUNNING
    assert list(asked.hospital.started[0]["refused"]) == ["secret"]
    assert "the site does not answer secret: analyses.train.glm in site.yaml lacks hiv" in newest(asked)
    assert asked.ask("ab", "analysis", study(secret=secret)).state == "refused"


def test_each_analysis_needs_a_permission_of_its_own(asked):  # noqa: F811
    terms = "researchers: [alice], until: 2999-01-01, columns: [age, died]"
    asked.site.configure(f"""
data: {{train: train.csv, labs: labs.csv, other: other.csv}}
where: {{train: [age], labs: [age], other: [age]}}
permissions:
  models: {{{terms}, kinds: [glm], datasets: [train]}}
  tables: {{{terms}, kinds: [table1], datasets: [labs, other]}}
""", consents=False)
    given = study(main=MODEL, labs=TABLE | {"dataset": "labs"}, mixed=TABLE)

    assert asked.ask("ab", "analysis", given, submitter="alice") == RUNNING
    task, = asked.hospital.started
    assert (list(task["refused"]), list(task["data"])) == (["mixed"], ["train", "labs"])
    assert "fits the permission models and tables: alice may run glm" in asked.hospital.review()


def test_the_consent_to_an_analysis_by_site_does_not_extend_to_the_others(asked):  # noqa: F811
    asked.configure("where.train: [age]\n")
    assert asked.ask("ab", "analysis", study(main=MODEL, sites=TABLE | {"group": "@site"})).code == CONSENT
    assert asked.approve() == RUNNING and not asked.hospital.started[0]["shows_own"]


def test_each_dataset_of_a_study_is_compared_with_the_sites_of_earlier_runs(asked):  # noqa: F811
    asked.configure("where: {train: [age], labs: [age]}\n")
    labs = {"kind": "statistics", "columns": ["age"], "dataset": "labs"}
    asked.answer("abc", task="analysis", given=study(labs=labs))

    assert asked.ask("ab", "analysis", study(main=MODEL)) == RUNNING
    assert asked.ask("ab", "analysis", study(main=MODEL, labs=labs)).code == CONSENT
