# SPDX-License-Identifier: Apache-2.0
"""The pool of freed memory saves page faults, and never takes a process beyond its plan or budget."""

import json
import os
import pathlib
import platform
import subprocess
import sys

import pytest

import anabranch

pytestmark = pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="the pool needs glibc")
PROCESS = """
import json, pathlib, resource, random
import numpy as np
from anabranch._base.memory.data_limit import DATA_LIMIT
from anabranch._base.memory.pool import Pool
from anabranch._base.memory.process import MIB, PAGE, Meter, eager_free

random.seed(1)
pathlib.Path("/proc/self/clear_refs").write_text("5")
meter = Meter(128 * MIB, shared=False)
pool = Pool(meter)


def checked(size):
    meter.require(size, "an operator")
    return np.ones(size, np.uint8)


def step(total):
    return [checked(random.randint(20 << 10, 500 << 10)) for _ in range(total * MIB // (260 << 10))]


def fit(function, size):
    def call():
        pool.fill()
        return function()

    with pool.planned(size * MIB, 100 * MIB):
        return DATA_LIMIT.call_below(meter.ceiling(), call)


def faults():
    before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
    for _ in range(5):
        step(40)
    return resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before


def fragment():
    kept = step(55)[::4]
    return kept + [checked(60 * MIB)[:1].copy()]


def flood(size):
    arrays = []
    try:
        while True:
            arrays.append(np.ones(size, np.uint8))
    except MemoryError:
        return len(arrays)


def address_space():
    return int(pathlib.Path("/proc/self/statm").read_text().split()[5]) * PAGE / MIB


with eager_free():
    print(json.dumps([CASE, meter.highest() / MIB]))
"""


def run(case):
    source = pathlib.Path(anabranch.__file__).parents[1]
    done = subprocess.run([sys.executable, "-c", PROCESS.replace("CASE", case)], capture_output=True,
                          text=True, env={**os.environ, "PYTHONPATH": str(source)})
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def test_steps_reuse_its_pages():
    (without, with_pool), peak = run("[fit(faults, 0), fit(faults, 60)]")
    assert with_pool < without / 10
    assert peak < 100


def test_it_makes_room_for_a_large_tensor_within_the_plan():
    _, peak = run("len(fit(fragment, 60))")
    assert 70 < peak < 100


@pytest.mark.parametrize("size", [2 << 10, 30 << 10, 100 << 10, 1 << 20])
def test_its_gaps_do_not_let_unchecked_allocations_exceed_the_budget(size):
    arrays, peak = run(f"fit(lambda: (fragment(), flood({size}))[1], 60)")
    assert arrays * size > 80 << 20
    assert peak <= 128


def test_its_gaps_keep_nothing_between_calls():
    case = "[len(kept := fit(fragment, 60)), meter.used(), len(step(60)), meter.used()]"
    (_, before, _, after), _ = run(case)
    assert after - before < 4 << 20


@pytest.mark.full
def test_rounds_do_not_enlarge_the_heap():
    spaces, _ = run("[(kept := fit(fragment, 60), address_space())[1] for _ in range(30)]")
    assert spaces[-1] - spaces[9] < 20
