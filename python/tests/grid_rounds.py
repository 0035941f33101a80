# SPDX-License-Identifier: Apache-2.0
"""Rounds of `shared-grid` without a broker: the sites' encoder, and the job's side as the auditor has it."""

import numpy as np

from anabranch._protocol.codec._directions import Directions
from anabranch._protocol.codec._shared_low_rank import CHECK_WORDS, LowRankEncoder, Terms
from anabranch._protocol.privacy.masks import prime
from anabranch._researcher.audit.audit_low_rank import mean_of, next_directions
from anabranch._training.model.model import model_of
from anabranch.publish import describe


class GridRounds:
    """A model of one block. Changes and means are flat vectors in the manifest's order."""

    def __init__(self, shapes, rank=0, max_exponent=64, hides_counts=False):
        arrays = {f"t{number}": np.zeros(shape, np.float32) for number, shape in enumerate(shapes)}
        self.manifest, self.rank, self.max_exponent = describe(model_of(arrays)), rank, max_exponent
        self.length = sum(each.size for each in arrays.values())
        self.hides_counts = hides_counts
        self.contents, self.residuals, self.number = {}, {}, 0

    def play(self, changes, weights, absent=()):
        """changes, weights: by site of the cohort. Returns the job's mean."""
        self.number += 1
        terms = Terms(self.rank, len(weights), sum(weights.values()), self.max_exponent, self.number, 4)
        present = [site for site in weights if site not in absent]
        weight, mean, self.bits = sum(weights[site] for site in present), np.zeros(self.length), 0
        typical = -(-terms.total_weight // len(weights)) if self.hides_counts else max(weights.values())
        encoder = LowRankEncoder(terms, self.manifest, lambda index: self.contents.get(index, b""))
        for segment in self.manifest["segments"]:
            span, sums = slice(segment["offset"], segment["offset"] + segment["length"]), 0
            for site in present:
                encoder.weight, encoder.heaviest = weights[site], max(1, typical / weights[site])
                residual = self.residuals.setdefault(site, np.zeros(self.length, np.float32))[span]
                change = changes[site][span].astype(np.float32)
                values, waiting = encoder.with_residual(segment, change, residual)
                words, sent = encoder.encode(segment, values)
                residual[:] = values - sent + (0 if waiting is None else waiting)
                sums = sums + words
            pieces = terms.pieces(self.manifest, segment)
            assert len(sums) == CHECK_WORDS + sum(terms.words_by_grid(pieces))
            assert np.abs(sums).max() <= prime(terms.bits) // 2, "the sum would wrap around"
            old = Directions.read(self.contents.get(segment["index"], b""), pieces, terms.tag)
            mean[span] = mean_of(sums, pieces, old, terms, weight, terms.seed_of(segment))
            self.directions = next_directions(sums, pieces, old, terms, weight)
            self.contents[segment["index"]] = self.directions.content()
            self.bits += terms.bits * len(sums) / self.length
        return mean
