# SPDX-License-Identifier: Apache-2.0
"""Divides public data among the folders of simulated sites. Nothing is downloaded.

Each function imports its own packages, because an example installs only those that it needs.
"""

from __future__ import annotations

import ast
import gzip
import sysconfig
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    import pandas as pd

BUNDLED = Path(__file__).resolve().parents[2] / "tools/training/src/main/resources/anabranch/training/data"
RAND_COLUMNS = {"xage": "age", "female": "female", "child": "child", "fchild": "girl", "num": "family_size",
                "educdec": "education", "coins": "coinsurance", "disea": "diseases",
                "physlm": "physical_limitation", "ghindx": "general_health", "mhi": "mental_health"}
CLOTHES = "t-shirt", "trouser", "pullover", "dress", "coat", "sandal", "shirt", "sneaker", "bag", "boot"
PACKAGES = "asyncio", "email", "importlib", "logging", "unittest", "xml"
SITES = 3


def admissions(folder: Path) -> None:
    """The six sites of the RAND Health Insurance Experiment. All test on the same fifth of the people."""
    import pandas as pd

    source = pd.read_csv(BUNDLED / "hospital/hospital.csv.gz")
    table = source[list(RAND_COLUMNS)].rename(columns=RAND_COLUMNS)
    table["admitted"] = (source["totadm"] > 0).astype(int)
    held_out = source["zper"] % 5 == 0  # by person, because each has a row for every year
    for site, rows in table[~held_out].groupby(source["site"]):
        _write_tables(folder / f"site-{site}", rows, table[held_out])


def diabetes(folder: Path) -> None:
    """scikit-learn's diabetes patients, divided by age. All sites test on the same quarter of them."""
    import pandas as pd
    from sklearn.datasets import load_diabetes

    table = load_diabetes(as_frame=True, scaled=False).frame.rename(columns={"target": "progression"})
    test = table[::4]
    training = table.drop(test.index)
    for site, rows in training.groupby(pd.qcut(training["age"], SITES, labels=False)):
        _write_tables(folder / f"site-{site + 1}", rows, test)


def clothes(folder: Path) -> None:
    """Fashion-MNIST as PNG files. Sites train on different mixes of classes, and test on all classes."""
    from PIL import Image

    for part, source, count in ("train", "train", 2400), ("test", "t10k", 600):
        images = _read_idx(f"{source}-images-idx3-ubyte.gz", 16).reshape(-1, 28, 28)
        labels = _read_idx(f"{source}-labels-idx1-ubyte.gz", 8)[:count]
        for row, site in enumerate(_skewed_sites(labels) if part == "train" else np.arange(count) % SITES):
            file = folder / f"site-{site + 1}" / part / CLOTHES[labels[row]] / f"{row}.png"
            file.parent.mkdir(parents=True, exist_ok=True)
            Image.fromarray(images[row]).save(file)
    for site in folder.iterdir():
        (site / "site.yaml").write_text("data:\n  train: train\n  test: test\n", "utf-8")


def docstrings(folder: Path) -> None:
    """Docstrings of Python's standard library, with their package as the topic. Divided like `clothes`."""
    import pandas as pd

    table = pd.DataFrame([(text, package) for package in PACKAGES for text in _summaries(package)],
                         columns=["text", "topic"]).drop_duplicates("text").sample(frac=1, random_state=0)
    test = table.groupby("topic").head(24).sort_values("topic", kind="stable")
    training = table.drop(test.index).groupby("topic").head(64)
    for site, rows in training.groupby(_skewed_sites(training["topic"].map(PACKAGES.index).to_numpy())):
        _write_tables(folder / f"site-{site + 1}", rows, test[site::SITES],
                      "max_memory: 200mb\nsandbox: {network: true, write: ~/.cache/huggingface}\n")


def _summaries(package: str) -> list[str]:
    """The first paragraph of each function's docstring."""
    files = sorted(Path(sysconfig.get_path("stdlib"), package).rglob("*.py"))
    return [" ".join(text.partition("\n\n")[0].split())
            for file in files if not file.parent.name.startswith("test")
            for node in ast.walk(ast.parse(file.read_bytes()))
            if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef) and (text := ast.get_docstring(node))]


def _skewed_sites(labels: np.ndarray) -> np.ndarray:
    """Each class goes to two of the three sites."""
    return (labels + np.random.default_rng(0).integers(2, size=len(labels))) % SITES


def _read_idx(name: str, header: int) -> np.ndarray:
    content = gzip.decompress((BUNDLED / "fashion-mnist" / name).read_bytes())
    return np.frombuffer(content, np.uint8, offset=header)


def _write_tables(site: Path, training: pd.DataFrame, test: pd.DataFrame, config: str = "") -> None:
    site.mkdir(parents=True)
    training.to_csv(site / "train.csv", index=False)
    test.to_csv(site / "test.csv", index=False)
    (site / "site.yaml").write_text(f"data:\n  train: train.csv\n  test: test.csv\n{config}", "utf-8")


WRITERS = {"sklearn-tabular": admissions, "blockwise-images": clothes, "trainer-lora": docstrings,
           "lightning-regression": diabetes, "dp-sgd": admissions}
