# SPDX-License-Identifier: Apache-2.0
"""How a standing site takes part in a study."""

from __future__ import annotations

import pathlib
import time

from anabranch._base import documents
from anabranch._protocol.invitation import Invitation
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._questions.studies.definition import Study
from anabranch._questions.studies.program import Holdings, study_site
from anabranch._questions.studies.results import report
from anabranch._site import provenance, site_sets
from anabranch._site.analysis_runs import limits_of, memory_of, take_part
from anabranch._site.past_runs import NO_RESULT
from anabranch._site.worker_config import WorkerConfig


def answer(invitation: Invitation, folder: pathlib.Path, config: WorkerConfig, floor: SharedFloor) -> str:
    """Leaves the result in the run's folder."""
    study, paths, read_at = Study.read(config.input), config.paths, time.time()
    site = study_site(study, Holdings(
        paths, lambda dataset: memory_of(config, paths[dataset], dataset), limits_of(config, floor), floor,
        config.refused, config.max_memory, folder, lambda dataset: site_sets.clearance_in(folder, dataset)))
    provenance.note_inputs(folder, {entry.dataset for name, entry in study.entries.items()
                                    if name not in config.refused} & paths.keys(), read_at)
    outcome = take_part(site, invitation, folder, config, floor)
    document = report(study, outcome, site.cohort)
    documents.write(folder / "result.json", document)
    if "error" in document:
        (folder / NO_RESULT).touch()
        return str(document["error"])
    failed = [each["name"] for each in document["analyses"] if "error" in each["result"]]
    return "the study is complete" + f", without a result of {', '.join(failed)}" * bool(failed)
