# SPDX-License-Identifier: Apache-2.0
"""The server's and a site's export of a masked LoRA run predict alike, and only with the run's base."""

import pytest
from consortium import Consortium, table_of, write_app

import anabranch
from anabranch._apps.folder import AppFolder

pytestmark = pytest.mark.full
torch = pytest.importorskip("torch")
save_file = pytest.importorskip("safetensors.torch").save_file

APP = """
import numpy as np
import peft
import torch
from safetensors.torch import load_file


def make_model(extra):
    base = torch.nn.Sequential(torch.nn.Linear(3, 4), torch.nn.Tanh(), torch.nn.Linear(4, 1))
    base[0].load_state_dict(load_file(CHECKPOINT))
    return peft.get_peft_model(base, peft.LoraConfig(r=2, target_modules=["0"], modules_to_save=["2"]))


def publish_options(extra):
    return {"base": "external"} if extra["base"] == "external" else {}


def load_data(paths, extra):
    table = torch.from_numpy(np.load(paths["table"]))
    return {"data": (table[:, :3], table[:, 3:])}


def fit(model, ask, x, y):
    optimizer = torch.optim.SGD([each for each in model.parameters() if each.requires_grad], 0.1)
    for _ in range(20):
        optimizer.zero_grad()
        torch.nn.functional.mse_loss(model(x), y).backward()
        optimizer.step()
"""
SITES = "east", "north", "west"


def write_checkpoint(file, seed):
    torch.manual_seed(seed)
    save_file(torch.nn.Linear(3, 4).state_dict(), file)


@pytest.fixture(scope="module")
def study(tmp_path_factory):
    pytest.importorskip("peft")
    with Consortium(tmp_path_factory.mktemp("exports")) as study:
        study.serve()
        study.checkpoint = study.folder / "base.safetensors"
        study.app = write_app(study.folder / "app", f"CHECKPOINT = {str(study.checkpoint)!r}\n{APP}",
                              "round.limit: 3\nprotection.kind: masked\ntraining.extra: {base: external}\n")
        for site in SITES:
            study.invite(site)
            study.start_site(site)
            study.command(site, "site", "approve", AppFolder(study.app).archive.sha256)
        study.invite("notary", "--role=opener")
        study.start("notary", "opener", "--invitation=own.invite")
        study.unconfirmed = list(SITES)
        yield study


@pytest.mark.parametrize("base", ["external", "published"])
def test_exports_hold_or_check_the_base(study, tmp_path, base):
    write_checkpoint(study.checkpoint, 1)
    run = study.runs.submit(study.app, {"training.extra.base": base})
    while study.unconfirmed:
        study.said(site := study.unconfirmed.pop(), "keys await confirmation")
        study.command(site, "site", "confirm", study.said("notary", r"fingerprint.*: (\w{32})")[1])
    run = study.ended(run)
    assert run.state == "finished", run.reason
    study.runs.export(run, tmp_path / "server")
    study.command("east", "site", "export", str(run.id), "--output", tmp_path / "site")
    table = torch.from_numpy(table_of("east"))

    def predicted(origin):
        return anabranch.load_export(tmp_path / origin).model(table[:, :3]).detach()

    expected = predicted("server")
    assert (expected - table[:, 3:]).square().mean() < table[:, 3].var() / 2
    assert torch.equal(predicted("site"), expected)

    write_checkpoint(study.checkpoint, 2)
    for origin in "server", "site":
        if (origin, base) == ("server", "published"):
            assert torch.equal(predicted(origin), expected)
        else:
            with pytest.raises(anabranch.AnabranchError, match="another base model"):
                predicted(origin)
