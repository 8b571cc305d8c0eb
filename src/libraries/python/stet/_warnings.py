"""Warns of a mistake in a handler's code, which each of its calls would repeat."""

import logging

#: Steps may have names from data.
_WARNINGS_MAX = 100
_warned: set[str] = set()
_logger = logging.getLogger("stet.loop")


def warn_once(invocation_id: str, text: str) -> None:
    if text not in _warned and len(_warned) < _WARNINGS_MAX:
        _warned.add(text)
        _logger.warning("%s: %s", invocation_id, text)
