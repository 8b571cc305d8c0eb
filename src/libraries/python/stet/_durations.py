"""Durations in the form that Stet reads, such as `1m30s`."""

from datetime import timedelta

_UNITS = (("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1))


def print_duration(duration: timedelta | None, option: str) -> str | None:
    """Prints a duration of at least a millisecond. An absent one stays absent."""
    if duration is None:
        return None
    if not isinstance(duration, timedelta) or duration < timedelta(milliseconds=1):
        raise TypeError(f"{option} must be a positive timedelta, such as timedelta(minutes=5)")
    rest = round(duration / timedelta(milliseconds=1))
    text = ""
    for unit, size in _UNITS:
        count, rest = divmod(rest, size)
        text += f"{count}{unit}" if count else ""
    return text
