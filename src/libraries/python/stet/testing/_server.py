"""Controls the time, rules and faults of `stet test-server`."""

from collections.abc import Callable, Mapping, Sequence
from datetime import datetime, timedelta
from typing import Any, Literal, TypedDict

from .._durations import print_duration
from .._json import encode
from ._client import Client
from ._requests import request


class RuleFields(TypedDict, total=False):
    """The limits of a rule, with the same names as in a rules file."""

    concurrency: int
    rates: Sequence[str]
    burst: Sequence[str]
    budgets: Sequence[str]
    time_zone: str
    weight: int
    max_waiting: int
    drop: Literal["newest", "oldest"]
    max_wait: str
    when_spent: Literal["wait", "refuse"]
    hold: Literal["running", "until-end"]
    back_off_on: Sequence[str]


class Server(Client):
    """A server that keeps its data in memory. As a client, it makes calls without a tenant."""

    def __init__(self, ingress: str, admin: str, control: str) -> None:
        super().__init__(ingress, admin, None)
        self.control = control

    def tenant(self, name: str) -> Client:
        """Returns a client whose calls, streams and lists have this scope."""
        return Client(self.ingress, self.admin, name)

    def now(self) -> datetime:
        return datetime.fromisoformat(request("GET", f"{self.control}/time").json()["now"])

    def advance(self, duration: timedelta | Literal["next-timer"]) -> None:
        """Lets time pass, and waits until the handlers have done their work."""
        text = duration if duration == "next-timer" else print_duration(duration, "The time")
        self._post("time", advance=text)

    def set_rules(self, rules: Mapping[str, RuleFields]) -> None:
        """Replaces the test's rules, by their patterns. They win over those of code and file."""
        self._post("rules", rules=rules)

    def reset(self) -> None:
        """Empties the server. Its addresses and services stay."""
        self._post("reset")

    def every_crash(self, scenario: Callable[[], object]) -> None:
        """Runs a scenario once, and again for each step of its handlers, which is interrupted.

        Each run has an empty server. If all pass, the handlers replay as they first ran.
        """
        self.reset()
        scenario()
        steps = request("GET", f"{self.control}/faults").json()["steps"]
        for index, step in enumerate(steps):
            self.reset()
            self._post("faults", interrupt=index)
            try:
                scenario()
            except Exception as error:
                error.add_note(f"Interrupted at step {index}, which in the first run was: {step}")
                raise

    def _post(self, path: str, **members: Any) -> None:
        request("POST", f"{self.control}/{path}", encode(members))
