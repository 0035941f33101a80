# SPDX-License-Identifier: Apache-2.0
"""Turns the result of a round into the pending update of a site's state."""
from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping

import numpy as np

from anabranch._base.shareable import RefusalError
from anabranch._base.vectors import Sliced
from anabranch._protocol.codec import UpdateEncoder, _shared_low_rank, frozen
from anabranch._protocol.codec.innovation import Novelty, is_asked
from anabranch._protocol.codec.update import has_common_positions
from anabranch._protocol.privacy import _pair_masks, _shortening, _stored_masks, pooled_count
from anabranch._protocol.privacy._shared_floor import SharedFloor
from anabranch._protocol.privacy.exact_sums import TENSOR, Runs
from anabranch._protocol.privacy.floor import kind_of
from anabranch._protocol.privacy.masked_metrics import Term
from anabranch._protocol.privacy.protector import Protector
from anabranch._protocol.privacy.update import ProtectedUpdate
from anabranch._protocol.transport.topics import Topics
from anabranch._protocol.wire.records import Fields
from anabranch._protocol.wire.reported import MAX_METRICS
from anabranch._protocol.wire.signature import Signer
from anabranch._training.client import pooled_metrics, slow_link
from anabranch._training.client.answered_cohorts import AnsweredCohorts
from anabranch._training.client.outbox import Outbox, each_record
from anabranch._training.client.pooled_metrics import PooledMetrics
from anabranch._training.client.sent_log import SentLog
from anabranch._training.client.state import State
from anabranch._training.client.trainer import Trained
from anabranch._training.methods.method_run import MethodRun
from anabranch._training.methods.method_store import MethodStore

MOST_BYTES = 900_000  # of a record


class UpdateWriter:
    """Writes one site's answers to plans."""

    def __init__(self, me: str, topics: Topics, state: State, signer: Signer | None, protector: Protector,
                 method_store: MethodStore) -> None:
        self._me, self._topics, self._state, self._signer = me, topics, state, signer
        self._protector, self._method_store = protector, method_store
        self._uploads = frozen.Uploads()
        self._cohorts = AnsweredCohorts(state.folder)
        self.pairs = _pair_masks.PairMasks(me, topics.federation, topics.records, signer,
                                           protector._floor._confirmed_sites(),
                                           isinstance(protector._floor, SharedFloor))

    def admit(self, announcement: Fields, manifest: Fields) -> None:
        """Checks a plan's masks between sites, before anything is computed for it."""
        self.pairs.admit(announcement)
        if (_pair_masks.is_asked(announcement["plan"]) and _is_exact(manifest)
                and self._cohorts.has_other(announcement, is_exact=True)):
            raise RefusalError("the site has already answered with other sites, and the difference of two "
                               "sums would reveal their values",
                               "submit the run again with the sites that remain")

    def can_repeat(self, announcement: Fields) -> bool:
        """Whether a plan asks for the values of the pending update again, under other masks."""
        pending = self._state.pending
        return bool(pending and pending.masks and announcement["plan"]["planId"] != pending.plan_id
                    and frozen.REOPENS in announcement["plan"]["training"]["extra"]
                    and pending.masks["terms"] == _stored_masks.terms_of(announcement, self._topics.records))

    def repeat(self, announcement: Fields, manifest: Fields) -> None:
        """Masks the pending update again."""
        pending, plan, records = self._state.pending, announcement["plan"], self._topics.records
        assert pending and pending.masks
        stored, seeds = pending.masks, self.pairs.seeds(announcement)
        terms = {name: Term(*term) for name, term in stored.get("metrics", {}).items()}
        shown = records.decode(self._state.record(0))["metrics"]
        self._head(plan, pending.samples, shown, repeats=pending.plan_id, **_logged(terms))

        def again(part: int) -> bytes:
            old = records.decode(self._state.record(part), branches=True)
            if "masked" in old:
                masked = pooled_metrics.masked(terms, plan, self._me, seeds.each)
                return records.encode("ClientMetrics", {**old, "planId": plan["planId"], "masked": masked})
            new = _stored_masks.masked_again(old, stored, plan, manifest, seeds)
            return records.encode("ClientUpdate", new)

        self.pairs.spend(announcement)
        self._state.repeat(announcement, map(again, range(len(pending.lengths))),
                           _stored_masks.describe(announcement, seeds, records, stored["trainedFor"], terms))

    def _protected(self, announcement: Fields, head: Fields) -> ProtectedUpdate:
        return ProtectedUpdate(announcement, head, self._topics, self._signer, self.pairs.seeds(announcement))

    def _keep(self, announcement: Fields, head: Fields, metrics: dict[str, float], protected: ProtectedUpdate,
              records: Iterable[bytes], left_out: Mapping[int, Sliced], more: Iterable[int] = (),
              evaluates: bool = False, terms: Mapping[str, Term] | None = None) -> None:
        plan, masks = announcement["plan"], None
        if _pair_masks.is_asked(plan):
            masks = _stored_masks.describe(announcement, protected._pairs, self._topics.records,
                                           plan["planId"], terms or {})
        if protected._pairs.each:
            self.pairs.spend(announcement)
        self._state.prepare(announcement, head["samples"], metrics,
                            records if masks else map(protected.sealed, records), left_out, more, evaluates,
                            masks)

    def _note_cohort(self, announcement: Fields, manifest: Fields) -> bool:
        """Returns whether the site has answered for this model with another cohort."""
        if not _pair_masks.is_asked(announcement["plan"]):
            return False
        self._cohorts.note(announcement, _is_exact(manifest))
        return self._cohorts.has_other(announcement, _is_exact(manifest))

    def forget_lost_rounds(self) -> None:
        """Forgets which segments the earlier updates had."""
        self._uploads = frozen.Uploads()

    def _head(self, plan: Fields, samples: int, metrics: dict[str, float], **described: object) -> Fields:
        head = {"clientId": self._me, "session": self._state.session, "planId": plan["planId"],
                "round": plan["round"], "samples": 1 if self._protector.hides_rows else samples,
                "metrics": metrics}
        SentLog(self._state.folder)("update", **head, protection=kind_of(plan), **described)
        return head

    def write_evaluation(self, announcement: Fields, metrics: dict[str, float]) -> None:
        """Writes the answer to an evaluation round."""
        metrics = self._protector._permitted(metrics, evaluates=True)
        samples = max(1, int(metrics.get("heldOutSamples", self._state.samples)))
        pooled = self._pooled(announcement, samples, metrics)
        self._write_metrics(announcement, samples, metrics, pooled)

    def write_count(self, announcement: Fields) -> None:
        """Writes the site's part in the pooled count of a cohort."""
        samples = self._state.samples
        self._protector._require_rows(samples)
        terms = pooled_metrics.with_rows({}, announcement["plan"], samples)
        self._write_metrics(announcement, samples, {pooled_count.ROWS: samples}, PooledMetrics({}, terms))

    def _write_metrics(self, announcement: Fields, samples: int, metrics: dict[str, float],
                       pooled: PooledMetrics | None) -> None:
        shown, terms = pooled or (metrics, {})
        head = self._head(announcement["plan"], samples, shown, **_logged(terms))
        protected, only = self._protected(announcement, head), dict(head, part=0, parts=1)
        encode = self._metrics_part(announcement, pooled, protected)
        records = self._topics.records
        record = encode(only) if encode else records.encode("ClientUpdate", dict(only, segments=[]))
        self._keep(announcement, head, metrics, protected, [record], {}, evaluates=True, terms=terms)

    def _write_request(self, announcement: Fields, entries: list[Fields]) -> None:
        """Writes an update without values, which asks for other segments."""
        head = self._head(announcement["plan"], self._state.samples, {})
        record = self._topics.records.encode("ClientUpdate", dict(head, part=0, parts=1, segments=entries))
        self._keep(announcement, head, {}, self._protected(announcement, head), [record], {})

    def _pooled(self, announcement: Fields, samples: int, metrics: dict[str, float]) -> PooledMetrics | None:
        """Returns None if the site sends all its metrics openly."""
        plan, floor, warn = announcement["plan"], self._protector._floor, self._protector._warn_once
        if not isinstance(floor, SharedFloor) or kind_of(plan) != "masked":
            return None
        shown, terms = pooled_metrics.pooled(metrics, plan, samples, floor, warn)
        scores = [name for name, term in terms.items() if term.weight and pooled_metrics.is_score(name, plan)]
        if len(plan["cohort"]) < _pair_masks.FEWEST_SITES and _pair_masks.is_between_sites(plan):
            withheld, why = list(terms), "fewer than three sites are asked for them"
        elif _shortening.METRIC in metrics:
            withheld, why = list(terms), "it has already answered for that model with other sites"
        else:
            withheld = scores if scores and not self._cohorts.claim_scores(announcement) else []
            why = "it has already scored that model with other sites, and two sums would differ by theirs"
        if any(terms[name].weight for name in withheld):
            warn(f"This site leaves its metrics or scores out of a round if {why}")
        kept = {name: term for name, term in terms.items() if name not in withheld}
        return PooledMetrics(shown, pooled_metrics.with_rows(kept, plan, samples))

    def _metrics_part(self, announcement: Fields, pooled: PooledMetrics | None, protected: ProtectedUpdate
                      ) -> Callable[[Fields], bytes] | None:
        """Returns what encodes the part with the masked metrics, if the update needs one."""
        masked = pooled_metrics.masked(pooled.terms, announcement["plan"], self._me,
                                       protected.seeds) if pooled else None
        if masked is None:
            return None
        return lambda head: self._topics.records.encode("ClientMetrics", {**head, "masked": masked})

    def write_sum(self, announcement: Fields, manifest: Fields, runs: Runs, metrics: dict[str, float],
                  header: bytes = b"") -> None:
        """Writes the site's integers for an exact sum that closes its round."""
        head, protected, record = self._sum(announcement, manifest, runs, metrics, header,
                                            self.pairs.seeds(announcement))
        self._keep(announcement, head, head["metrics"], protected, [record], {})

    def streamed_sum(self, announcement: Fields, manifest: Fields, runs: Runs, header: bytes) -> bytes:
        """Returns the record for any other sum. It has no receipt, so it does not become pending."""
        _, protected, record = self._sum(announcement, manifest, runs, {}, header,
                                         self.pairs.seeds(announcement, header))
        self.pairs.spend(announcement, header)
        return protected.sealed(record)

    def _sum(self, announcement: Fields, manifest: Fields, runs: Runs, metrics: dict[str, float],
             header: bytes, seeds: _pair_masks.Seeds) -> tuple[Fields, ProtectedUpdate, bytes]:
        plan = announcement["plan"]
        encoder, metrics = UpdateEncoder(self._me, plan, manifest), self._protector.release(plan, 1, metrics)
        segment, = encoder.segments
        head = self._head(plan, 1, metrics, values=len(runs[0]) - 1)
        self._note_cohort(announcement, manifest)
        protected = ProtectedUpdate(announcement, head, self._topics, self._signer, seeds)
        zeros = {segment["block"]: np.zeros(segment["length"], np.float32)}
        coded = encoder.encode_one(segment, zeros, zeros, {})[0] | protected.of_sum(runs, segment, header)
        return head, protected, self._topics.records.encode(
            "ClientUpdate", dict(head, part=0, parts=1, segments=[coded]))

    def write(self, announcement: Fields, plan: Fields, encoder: UpdateEncoder, trained: Trained,
              received: Mapping[int, Sliced], run: MethodRun | None, tensors: Collection[str] | None
              ) -> str | None:
        """Writes the update of a training. Returns a notice's message if it had to be clipped."""
        assigned = encoder.segments
        expected = self._state.expected_on_disk(announcement, assigned) if is_asked(plan) else None
        # The job applies an expectation until an update cancels it.
        pending = {index for index, values in expected.vectors.items() if values.any()} if expected else ()
        upload = self._uploads.choose(announcement, plan, encoder.manifest, tensors, pending)
        if upload.is_request:
            self._protector._require_rows(self._state.samples)
            self._write_request(announcement, upload.entries)
            return None
        metrics = self._protector.release(plan, self._state.samples, dict(trained.metrics))
        # A round may have trained on fewer than were checked in, which bound what counts.
        samples = min(self._state.samples, max(1, int(metrics.pop("samples", self._state.samples))))
        if self._note_cohort(announcement, encoder.manifest):
            encoder._shorten = _shortening.Shortening()
            metrics = {_shortening.METRIC: 1.0, **dict(list(metrics.items())[:MAX_METRICS - 1])}
        if encoder._low_rank:
            encoder._low_rank.weight = pooled_count.weight_of(plan, samples)
            encoder._low_rank.heaviest = max(1.0, plan["maxSamples"] / self._state.samples)
        more = _shared_low_rank.residual_marks(plan)
        link = self._topics.observer
        compress = slow_link.compressor(plan, link.rates)
        with Outbox(self._state.folder, encoder, upload, trained.old, trained.new, compress) as outbox:
            if expected:
                novelty = Novelty(plan, encoder.segments, trained.old, trained.new, expected)
                outbox.encode_innovation(novelty)
                more, metrics = [novelty.decayed, int(novelty.is_sent)], {**metrics, **novelty.metrics}
            elif run and not run.uploads and can_be_empty(plan):
                outbox.encode_silence()
            else:
                outbox.encode(self._state.residual_on_disk(announcement, assigned))
            if run:
                state = run.after_encoding(outbox.segments, encoder, trained.new)
                self._method_store.stage(run.method, announcement, state)
            pooled = None if _is_exact(encoder.manifest) else self._pooled(announcement, samples, metrics)
            shown = slow_link.with_rates(pooled.shown if pooled else metrics, plan, link.rates,
                                         link.throttled_seconds)
            terms = pooled.terms if pooled else {}
            update = self._head(plan, samples, shown, **_logged(terms),
                                values=sum(segment["length"] for segment in encoder.segments),
                                encoding=plan["encoding"].get("preset"), noise=plan["training"]["noise"])
            protected = self._protected(announcement, {**update, "samples": samples})
            # The job adds masked changes to the published values, not to their copies in the model's dtype.
            outbox.protect(protected, received)
            records = each_record(update, outbox.segments,
                                  lambda part: self._topics.records.encode("ClientUpdate", part),
                                  MOST_BYTES - protected.overhead, upload.entries,
                                  self._metrics_part(announcement, pooled, protected))
            self._keep(announcement, update, metrics, protected, records, outbox.kept, more, terms=terms)
        return protected.clipped


def _logged(terms: Mapping[str, Term]) -> Fields:
    """The site's log has the masked metrics as they were before masking."""
    masked = {name: term.weight if name == pooled_count.ROWS else term.value
              for name, term in terms.items() if term.weight}
    return {"maskedMetrics": masked} if masked else {}


def _is_exact(manifest: Fields) -> bool:
    """Whether the run sums totals, which cannot be shortened."""
    return any(tensor["name"] == TENSOR for tensor in manifest["blocks"][-1]["tensors"])


def can_be_empty(plan: Fields) -> bool:
    """Whether an update without changes may leave out its values. Otherwise it is encoded as usual."""
    return (bool(plan["encoding"]["reference"] == "DELTA") and not has_common_positions(plan)
            and not _shared_low_rank.is_asked(plan))
