"""Warns of a mistake in a handler's code, which each of its calls would repeat."""

import logging
from collections import defaultdict

#: Steps may have names from data, so each text has a bound on its names.
_NAMES_MAX = 100
_warned: defaultdict[str, set[str]] = defaultdict(set)
_logger = logging.getLogger("stet.loop")


def warn_once(invocation_id: str, text: str, step: str) -> None:
    """Logs the text with the step's name in the place of `%s`."""
    names = _warned[text]
    if step not in names and len(names) < _NAMES_MAX:
        names.add(step)
        _logger.warning("%s: %s", invocation_id, text % step)
