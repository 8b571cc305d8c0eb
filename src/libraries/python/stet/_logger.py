"""A logger for handlers, whose code runs again in each replay."""

import contextlib
import logging
from collections.abc import MutableMapping
from typing import Any

import restate
from restate.extensions import current_context

_REPLAY_FILTER: logging.Filter = restate.RestateLoggingFilter()
_ANY_RECORD = logging.makeLogRecord({})


def get_logger(name: str | None = None) -> logging.LoggerAdapter[logging.Logger]:
    """Like `logging.getLogger`, but quiet in a replay, and with the call's id before each message.

    Records also have the id as `invocation_id`. Outside handlers it logs as usual.
    """
    return _HandlerLogger(logging.getLogger(name))


class _HandlerLogger(logging.LoggerAdapter[logging.Logger]):
    def isEnabledFor(self, level: int) -> bool:  # noqa: N802
        return bool(_REPLAY_FILTER.filter(_ANY_RECORD)) and super().isEnabledFor(level)

    def process(self, msg: Any, kwargs: MutableMapping[str, Any]) -> Any:
        with contextlib.suppress(LookupError):
            if (context := current_context()) is not None:
                call = context.request().id
                kwargs["extra"] = {"invocation_id": call, **(kwargs.get("extra") or {})}
                msg = f"{call}: {msg}"
        return msg, kwargs
