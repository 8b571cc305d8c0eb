"""Keeps a step from going on with the recorded result of another task.

Tasks that await timers or requests can reach their steps in another order in a replay. If those
steps have one name, the SDK sees no difference. So such a step appends its task's number to its
result, as blanks that JSON ignores, and a replay compares that. Failures and the results of other
serdes have no mark, so all such steps also get a warning.
"""

import contextvars
import re
import zlib
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from restate.serde import Serde

from ._warnings import warn_once

#: A mark is a carriage return and the number's binary digits, as spaces and tabs.
_MARK = re.compile(rb"\r([ \t]{32})")
_MARK_BYTES = 33
#: The SDK writes None as no bytes. Blanks alone are no JSON, so a mark follows this.
_NO_RESULT = b"null\n"
_REMEDY = "Give each step a name of its own, or move those awaits into steps"


@dataclass
class Branches:
    """What the steps of one attempt have got.

    A number that differs from the recorded one proves nothing, since an update of the code can
    shift all of them. A swap needs a second step of the name, whose result is gone.
    """

    id: str
    fail: Callable[[Exception], object]
    #: True once the attempt has used its context after a foreign await.
    has_strayed: bool = False
    names: set[str] = field(default_factory=set)
    count: int = 0
    #: For each step whose result another has got, this has that other.
    takers: dict[tuple[str, int], tuple[str, int]] = field(default_factory=dict)
    #: These steps have got no other's result: they ran, or failed, or the journal does not say.
    innocent: set[tuple[str, int]] = field(default_factory=set)

    def watch(self, name: str) -> None:
        """Warns of a second step of a name after a foreign await, once in a process."""
        is_twin = self.has_strayed and name in self.names
        self.names.add(name)
        if is_twin:
            warn_once(
                self.id,
                'Two steps "%s" are in a handler that awaits timers, requests or the like. If '
                f"those decide their order, a replay can swap their results. {_REMEDY}",
                name,
            )

    def note(self, name: str, number: int, recorded: int) -> None:
        """Fails the attempt and raises if two steps have swapped."""
        step, owner = (name, number), (name, recorded)
        if step == owner:
            self.innocent.add(step)
        else:
            self.takers[owner] = step
        if step in self.takers if step == owner else self._has_lost(owner, step):
            error = RuntimeError(
                f'Steps "{name}" of two tasks have swapped their results, since they have awaited '
                f"timers, requests or the like, which end in any order. {_REMEDY}"
            )
            self.fail(error)
            raise error

    def _has_lost(self, owner: tuple[str, int], step: tuple[str, int]) -> bool:
        """Tells whether the owner of a result is there too, and did not merely get the next one."""
        for _ in self.takers:
            if step == owner or step not in self.takers:
                break
            step = self.takers[step]
        return step == owner or owner in self.innocent


@dataclass
class Branch:
    """A task of a handler, with a number that each replay repeats."""

    attempt: Branches
    number: int = 0
    #: These count its children by their functions.
    started: Counter[str] = field(default_factory=Counter)
    running: Counter[str] = field(default_factory=Counter)

    def fork(self, function: str) -> Branch:
        """Children that have ended shift no number, since a cache may save them in a replay."""
        self.attempt.count += 1
        self.started[function] = self.started[function] + 1 if self.running[function] else 1
        self.running[function] += 1
        name = f"{function} {self.started[function]}"
        return Branch(self.attempt, zlib.crc32(name.encode(), self.number))


#: The present task, or the one that awaits the present step.
current: contextvars.ContextVar[Branch | None] = contextvars.ContextVar("stet branch", default=None)


def watch(name: str) -> None:
    """Is called once the loop has admitted a step or a run of the present task."""
    if (branch := current.get()) is not None:
        branch.attempt.watch(name)


class MarkingSerde(Serde[Any]):
    """Writes and reads the result of the present step, around a serde for JSON."""

    def __init__(self, name: str, json: Serde[Any]) -> None:
        self._name = name
        self._json = json
        self._branch = current.get()

    def note(self, recorded: int | None = None) -> None:
        """Notes whose result the step has got. The default is for a run, or for a failure."""
        if (branch := self._branch) is not None:
            branch.attempt.note(self._name, branch.number, recorded or branch.number)

    def serialize(self, obj: Any) -> bytes:
        data, branch = self._json.serialize(obj), self._branch
        if not (branch and branch.attempt.has_strayed and branch.attempt.count > 1):
            return data
        mark = f"\r{branch.number:032b}".encode().translate(bytes.maketrans(b"01", b" \t"))
        return (data or _NO_RESULT) + mark

    def deserialize(self, buf: bytes) -> Any:
        mark = _MARK.fullmatch(buf[-_MARK_BYTES:])
        self.note(int(mark[1].translate(bytes.maketrans(b" \t", b"01")), 2) if mark else None)
        return self._json.deserialize(b"" if mark and buf.startswith(_NO_RESULT) else buf)
