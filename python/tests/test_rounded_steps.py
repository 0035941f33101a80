# SPDX-License-Identifier: Apache-2.0
"""A site says when the type of its weights is too coarse for its optimizer's steps."""

import re
from unittest import mock

import pytest
from offline_join import OfflineFederation
from offline_site import warned

torch = pytest.importorskip("torch")
TOKENS = torch.arange(24).reshape(8, 3) % 5


def network(dtype):
    """Most rows of the embedding get no gradient."""
    torch.manual_seed(0)
    layers = torch.nn.Embedding(4000, 50), torch.nn.Linear(50, 300), torch.nn.Linear(300, 7)
    torch.nn.init.normal_(layers[0].weight, std=0.05)
    return torch.nn.Sequential(*layers).to(dtype)


def backward(model):
    model.zero_grad()
    (model(TOKENS).float() - 1).square().sum().backward()


def loop(*rates):
    def fit(model, ask):
        optimizer = torch.optim.Adam(model.parameters(), eps=1e-4)
        for rate in rates:
            optimizer.param_groups[0]["lr"] = rate
            backward(model)
            optimizer.step()

    return fit


@pytest.fixture
def warnings_of(request):
    def join(dtype, fit, **options):
        federation = OfflineFederation(mock.Mock(addCleanup=request.addfinalizer), network(dtype), 2)
        with warned() as texts:
            federation.join(network(dtype), fit, samples=8, **options)
        return [text for text in texts if "rounding" in text]

    return join


@pytest.mark.parametrize(("dtype", "rate"), [(torch.bfloat16, 5e-5), (torch.float16, 5e-6)])
def test_one_warning_has_the_share_of_lost_steps(warnings_of, dtype, rate):
    model, start = network(dtype), network(dtype)
    loop(rate)(model, None)
    lost = torch.cat([(new == old)[new.grad != 0]
                      for new, old in zip(model.parameters(), start.parameters(), strict=True)])
    [text] = warnings_of(dtype, loop(rate))
    assert f"to {str(dtype).removeprefix('torch.')} " in text and "float32" in text
    assert int(re.search(r"(\d+)%", text)[1]) == pytest.approx(100 * lost.float().mean().item(), abs=5)


@pytest.mark.parametrize(("dtype", "rates"), [
    (torch.float32, [5e-5]), (torch.bfloat16, [1e-2]), (torch.bfloat16, [0, 1e-6, *[1e-2] * 14])],
    ids=["float32", "large steps", "warm-up"])
def test_steps_that_arrive_get_no_warning(warnings_of, dtype, rates):
    assert warnings_of(dtype, loop(*rates)) == []


def test_a_loop_with_float32_copies_gets_no_warning(warnings_of):
    def fit(model, ask):
        copies = {each: each.detach().float() for each in model.parameters()}
        backward(model)
        for each, copy in copies.items():
            copy.grad = each.grad.float()
        torch.optim.Adam(copies.values(), 5e-5).step()
        for each, copy in copies.items():
            each.data.copy_(copy)

    assert warnings_of(torch.bfloat16, fit) == []
