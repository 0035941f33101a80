# SPDX-License-Identifier: Apache-2.0
"""Keeps every set of rows equal to each earlier one, or at least five rows away from it.

The difference of two closer answers would show the rows between them. The sites test the pooled size of each
difference, and leave out further rows where one is too small. A keyed hash chooses those, so the same
question always loses the same rows, and nobody learns which or exactly how many.
"""

from __future__ import annotations

import itertools
import random
from collections.abc import Sequence

import numpy as np

from anabranch._base.vectors import Array
from anabranch._protocol.privacy.keys import derive
from anabranch._questions.disclosure.answered_rows import Answer, AnsweredRows, id_of
from anabranch._questions.disclosure.limits import FEWEST_SITES, Limits
from anabranch._questions.disclosure.row_sets import NEVER, RowSet, digest_of, flags_of
from anabranch._questions.totals.program import Program, Request, counts, together
from anabranch._questions.totals.small_cells import is_small

MOST_ATTEMPTS = 10
LARGE = 20  # times the limit
_NO_ROWS = Answer(0, [NEVER], digest=digest_of(0))
Share = tuple[int, int]  # the fewest and the most rows that a site leaves out


class CloseAnswers:
    """One turn at choosing the rows of a question. Another is needed if `commit` returns False.

    every: the set of all rows of the table
    """

    def __init__(self, limits: Limits, memory: AnsweredRows, every: int, turn: int) -> None:
        self._limits, self._memory, self._every = limits, memory, every
        self._run, self._turn = limits.terms.test.run, turn
        # Where the site's own sums can be seen, its own differences must be large enough too.
        self._own = limits.own if limits.terms.is_exposed else 1
        self._earlier = self._read()
        self._repeated = {frozenset(each.conditions) for each in self._earlier}
        self._chosen: list[tuple[RowSet, Answer]] = []
        self._watched: list[tuple[RowSet, Answer]] = []
        self._compared: set[int] = set()
        self.is_new = False

    def _read(self) -> list[Answer]:
        """After a restart, the answers that others have stored since this turn's are no longer earlier."""
        earlier = itertools.takewhile(lambda each: each.run != self._run or each.turn < self._turn,
                                      self._memory.read())
        return [each for each in earlier if each.run != self._run]

    def apart(self, whole: RowSet, groups: list[RowSet], known: Sequence[int], columns: Sequence[str] = (),
              watched: RowSet | None = None) -> Program[tuple[list[int], bool, bool] | None]:
        """Returns None if a group is too small to leave out further rows of it.

        Otherwise it returns the positions that this site leaves out, whether any site leaves out some, and
        whether `watched` is close to an earlier set.
        groups: the parts of `whole`
        known: the sets that count as answered anyway
        columns: as in `Answer`
        """
        earlier = yield from self._aligned([each for each in self._earlier if each.concerns(columns)])
        attempts, shares = np.zeros(len(groups), int), list[Share | None]()
        for _ in range(MOST_ATTEMPTS):
            further = [position for group, attempt, share in zip(groups, attempts, shares, strict=False)
                       if attempt and share for position in self._drawn(group, share, int(attempt))]
            own = self._own_further(whole, groups, further, known, earlier)
            sets = [each.without([*further, *own]) for each in [whole, *groups * (len(groups) > 1)]]
            tested = [*sets, *filter(None, [watched])]
            answered = {(frozenset(each.conditions), each.digest) for each in earlier if each}
            is_new = any((each.conditions, digest_of(each.bits)) not in answered for each in sets)
            differences = self._differences(tested, known, earlier)
            is_few, (is_new, has_own, is_watched) = yield from together([
                self._limits.is_few(differences),
                self._limits.terms.test.any_site(np.array([
                    is_new, bool(own), is_small(differences[len(sets):], self._own).any()]))])
            is_close = is_few.any(axis=1)
            if not is_close[:len(sets)].any():
                self.is_new |= bool(is_new)
                self._chosen += [(each, self._answer(each, columns, index))
                                 for index, each in enumerate(sets)]
                is_watched = is_watched or is_close[-1]
                self._watched += [(watched, _NO_ROWS)] if watched and not is_watched else []
                return [*further, *own], bool(attempts.any() or has_own), bool(is_watched)
            shares = shares or (yield from self._shares(groups))
            able = [index for index, share in enumerate(shares) if share]
            moved = np.flatnonzero(is_close[1:len(sets)]).tolist() or able[:1]
            if not moved or set(moved) - set(able):
                return None
            attempts[moved] += 1
        return None

    @property
    def answers(self) -> list[Answer]:
        return [answer for _, answer in self._chosen]

    def follows(self, other: CloseAnswers) -> bool:
        """Whether the other's sets were among the earlier answers when this turn began."""
        return any(each.id == other._chosen[0][1].id for each in self._earlier)

    def close_to(self, others: Sequence[CloseAnswers]) -> Program[list[bool]]:
        """Whether the sets of each would have changed this turn's choice, had they been earlier answers."""
        pairs = [(index, (rows.bits ^ theirs.bits).bit_count()) for index, other in enumerate(others)
                 for theirs, answer in other._chosen for rows, own in [*self._chosen, *self._watched]
                 if answer.concerns(own.columns)]
        owners, differences = np.array(pairs, np.int64).T
        is_few = yield from self._limits.is_few(differences, vetoes=self._own > 1)
        self._compared |= {answer.id for other in others for answer in other.answers}
        return [bool(is_few[owners == index].any()) for index in range(len(others))]

    def commit(self) -> Program[bool]:
        """Stores the chosen sets. Returns False if another run has meanwhile stored one that may be close."""
        if not self.is_new:
            return True
        self._memory.add(self.answers)
        later = [each for each in self._read() if each.id not in self._compared]
        is_close = any(is_small(self._differences(
            [rows], [], [each for each in later if each.concerns(answer.columns)]),
            max(self._limits.pooled, self._own)).any() for rows, answer in self._chosen)
        return not (yield from self._limits.terms.test.any_site(np.array([is_close])))[0]

    def _answer(self, rows: RowSet, columns: Sequence[str], index: int) -> Answer:
        return Answer(id_of(self._run, self._turn, len(self._chosen) + index), sorted(rows.conditions),
                      sorted(rows.left_out), list(columns), digest_of(rows.bits), self._run, self._turn)

    def _aligned(self, own: Sequence[Answer]) -> Program[list[Answer | None]]:
        """Returns the earlier answers of all sites in one order.

        A site that lacks one may have given it with other sites, or may not have taken part. So it appears
        twice there: as None, which differs from nothing, and as an answer without rows.
        """
        seat, ids = self._limits.seat, [each.id for each in own]
        total, = yield Request("how many earlier answers the site has",
                               [counts(seat.slots([len(ids), id_of(ids)]))])
        lengths, digests = total.reshape(-1, 2).T.tolist()
        if len(set(digests)) == 1:
            found: list[Answer | None] = [*own, *[None] * lengths[0]][:lengths[0]]
        else:  # the first site with each list sends it
            lists = yield Request("the ids of the site's earlier answers", [
                counts(np.resize(ids, lengths[place]) * (place == seat.position))
                for place in map(digests.index, dict.fromkeys(digests))])
            by_id = dict(zip(ids, own, strict=True))
            found = [by_id.get(each) for each in np.unique(np.concatenate(lists)).tolist()]
        self._compared |= {each.id for each in found if each}
        return found + [each or _NO_ROWS for each in found] * (len(set(digests)) > 1)

    def _differences(self, sets: Sequence[RowSet], known: Sequence[int], earlier: Sequence[Answer | None]
                     ) -> Array:
        """Counts the site's rows that are in only one of two sets, by new set and by other set."""
        found = np.zeros((len(sets), len(known) + len(earlier)), np.int64)
        for place, bits in enumerate(known):
            found[:, place] = [(each.bits ^ bits).bit_count() for each in sets]
        is_repeated = np.array([each.conditions in self._repeated for each in sets])
        for place, answer in enumerate(earlier, len(known)):
            if answer:
                bits = self._memory.conditions.meeting(answer.conditions, self._every)
                bits &= ~sum(1 << each for each in answer.left_out)
                own = np.array([(each.bits ^ bits).bit_count() for each in sets])
                # If the table has changed in an answer's rows, nobody has the sums over today's. Such an
                # answer must not change the cohort of a study that is only repeated.
                is_outdated = answer.digest != digest_of(bits)
                found[:, place] = own * ~(is_outdated & is_repeated & (own < self._limits.pooled))
        return found

    def _shares(self, groups: Sequence[RowSet]) -> Program[list[Share | None]]:
        """Spreads five to ten rows of each group over three sites, or else over one, or else over five."""
        seat, least = self._limits.seat, self._limits.pooled
        shares: list[Share | None] = [None] * len(groups)
        for sites in min(FEWEST_SITES, least), 1, least:
            if all(shares):
                break
            low, high = -(-least // sites), 2 * least // sites
            # A large site goes first, because the rows would be a noticeable share of a small one.
            own = [0 if share else (size >= high + self._limits.own) * (1 + (size >= LARGE * least))
                   for size, share in zip((each.bits.bit_count() for each in groups), shares, strict=True)]
            total, = yield Request("whether the site can leave out further rows", [counts(seat.slots(own))])
            for index, able in enumerate(total.reshape(len(seat.sites), -1).T):
                if np.count_nonzero(able) >= sites:
                    is_chosen = seat.position in np.argsort(-able, kind="stable")[:sites].tolist()
                    shares[index] = (low, high) if is_chosen else (0, 0)
        return shares

    def _own_further(self, whole: RowSet, groups: Sequence[RowSet], further: Sequence[int],
                     known: Sequence[int], earlier: Sequence[Answer | None]) -> list[int]:
        """The further rows that the site needs for its own differences. It may leave out a whole group."""
        attempts, own = np.zeros(len(groups), int), list[int]()
        while self._own > 1:
            sets = [each.without([*further, *own]) for each in [whole, *groups]]
            is_close = is_small(self._differences(sets, known, earlier), self._own).any(axis=1)
            filled = np.flatnonzero([each.bits > 0 for each in sets[1:]])
            if not len(moved := filled[is_close[1:][filled]] if is_close[1:][filled].any()
                       else filled[:int(is_close[0])]):
                break
            attempts[moved] += 1
            own = [position for group, attempt in zip(groups, attempts.tolist(), strict=True) if attempt
                   for position in self._drawn(group.without(further), (self._own, 2 * self._own), -attempt)]
        return own

    def _drawn(self, rows: RowSet, share: Share, attempt: int) -> list[int]:
        size = rows.bits.bit_count()
        # Two runs that have collided must not choose the same rows again.
        chance = random.Random(derive(self._memory.key, f"further rows {self._run * bool(self._turn)}",
                                      attempt, size))
        count = chance.randint(*share)
        takes_all = count and size < count + self._own or abs(attempt) > MOST_ATTEMPTS
        positions = np.flatnonzero(flags_of(rows.bits, rows.bits.bit_length()))
        return list((positions if takes_all else positions[chance.sample(range(size), count)]).tolist())
