# SPDX-License-Identifier: Apache-2.0
"""A language task far from an English model's pretraining: the translated messages of installed programs."""

from __future__ import annotations

import gettext
import hashlib
import importlib
import pathlib
import zlib
from typing import Any

import torch

MODEL = "EleutherAI/pythia-14m"
SITES, LENGTH = 4, 32
PREDICTED = 2048  # tokens. The whole vocabulary would take five times the operations of all layers
IGNORED = -100


class Messages:
    """Each program's messages belong to one site. A tenth of them is for tests, and a tenth for validation.

    sites, validation, test: rows of LENGTH + 1 tokens
    digest: of all tokens, which depend on the installed programs
    """

    def __init__(self, folder: pathlib.Path) -> None:
        self._transformers: Any = importlib.import_module("transformers")
        self._transformers.logging.disable_progress_bar()
        tokenizer = self._transformers.AutoTokenizer.from_pretrained(MODEL)
        streams: list[list[int]] = [[] for _ in range(SITES + 2)]
        for texts in sorted(_programs(folder), key=len, reverse=True):
            site = min(streams[:SITES], key=len)
            encoded = tokenizer([f"{each}\n" for each in texts])["input_ids"]
            for text, tokens in zip(texts, encoded, strict=True):
                tenth = zlib.crc32(text.encode()) % 10
                (streams[SITES + tenth] if tenth < 2 else site).extend(tokens)
        if min(map(len, streams)) < 100 * LENGTH:
            raise SystemExit(f"{folder} has too few translated messages: name another folder of .mo files")
        self.digest = hashlib.sha256(repr(streams).encode()).hexdigest()[:12]
        *self.sites, self.validation, self.test = (
            torch.tensor(each).unfold(0, LENGTH + 1, LENGTH) for each in streams)
        counts = torch.cat(self.sites).flatten().bincount(minlength=len(tokenizer))
        self._frequent = counts.argsort(descending=True, stable=True)[:PREDICTED]
        self._classes = torch.full_like(counts, IGNORED)
        self._classes[self._frequent] = torch.arange(PREDICTED)

    def model(self) -> Any:
        """The pretrained model, with frozen embeddings and only the outputs of the predicted tokens."""
        model = self._transformers.AutoModelForCausalLM.from_pretrained(
            MODEL, dtype="float32", use_cache=False, attn_implementation="eager")
        output = model.get_output_embeddings()
        output.weight = torch.nn.Parameter(output.weight.detach()[self._frequent], requires_grad=False)
        model.get_input_embeddings().requires_grad_(False)
        return model

    def loss(self, model: Any, rows: torch.Tensor, reduction: str = "mean") -> torch.Tensor:
        return torch.nn.functional.cross_entropy(
            model(rows[:, :-1]).logits.flatten(0, 1), self._targets(rows), reduction=reduction)

    @torch.no_grad()
    def score(self, model: Any, rows: torch.Tensor) -> float:
        """The mean cross-entropy of the predicted tokens."""
        total = sum(float(self.loss(model, part, "sum")) for part in rows.split(64))
        return total / int((self._targets(rows) != IGNORED).sum())

    def bigram_score(self, rows: torch.Tensor) -> float:
        """The same for the pooled counts of token pairs, smoothed as by Witten and Bell."""
        def pairs(rows: torch.Tensor) -> tuple[torch.Tensor, torch.Tensor]:
            before, targets = self._classes[rows[:, :-1].flatten()], self._targets(rows)
            return before.where(before != IGNORED, PREDICTED)[targets != IGNORED], targets[targets != IGNORED]

        counts = torch.zeros(PREDICTED + 1, PREDICTED)
        counts.index_put_(pairs(torch.cat(self.sites)), torch.tensor(1.0), accumulate=True)
        kinds = (counts > 0).sum(1, keepdim=True).clamp(min=1)
        shares = (counts + kinds * counts.sum(0) / counts.sum()) / (counts.sum(1, keepdim=True) + kinds)
        return float(-shares[pairs(rows)].log().mean())

    def _targets(self, rows: torch.Tensor) -> torch.Tensor:
        return self._classes[rows[:, 1:].flatten()]


def _programs(folder: pathlib.Path) -> list[list[str]]:
    """The messages of each program, without duplicates and without the lists of ISO names."""
    programs, seen = [], set[str]()
    for file in sorted(each for each in folder.glob("*.mo") if not each.name.startswith("iso_")):
        with file.open("rb") as stream:
            catalog = vars(gettext.GNUTranslations(stream))["_catalog"]
        texts = {" ".join(text.split()) for source, text in catalog.items() if source and source != text}
        # In alphabetical order, each message would give away the next.
        if new := sorted(texts - seen, key=lambda text: hashlib.sha256(text.encode()).digest()):
            programs.append(new)
        seen |= texts
    return programs
