"""Puts the chain of an error's causes into the message that Stet records."""

from restate.exceptions import RetryableError

_CAUSES_MAX = 5
_CAUSE_CHARACTERS_MAX = 500


class ChainedError(Exception):
    """The SDK records an exception's `repr`, which for this one is its message."""

    def __repr__(self) -> str:
        return str(self)


def describe(error: BaseException) -> str:
    """Follows the chain that a traceback shows, so `raise … from None` keeps a cause private."""
    message = _text_of(error)
    for _ in range(_CAUSES_MAX):
        cause = error.__cause__ if error.__suppress_context__ else error.__context__
        if cause is None:
            break
        error, text = cause, _text_of(cause)[:_CAUSE_CHARACTERS_MAX]
        if text not in message:
            message += f"\nCaused by: {text}"
    return message


def with_causes(error: Exception) -> Exception:
    """Returns what to raise to the SDK in place of an error that is not terminal."""
    message = describe(error)
    if message == _text_of(error):
        return error
    if isinstance(error, RetryableError):
        return in_place_of(error, RetryableError(message, error.status_code, error.retry_after))
    return in_place_of(error, ChainedError(message))


def in_place_of(error: Exception, other: Exception) -> Exception:
    """Gives another exception the error's frames, so that its stack ends in the user's code."""
    other.__cause__ = error
    return other.with_traceback(error.__traceback__)


def recordable(text: str) -> str:
    """The SDK cannot write a lone surrogate, which a file's name can contain."""
    return text.encode(errors="backslashreplace").decode()


def _text_of(error: BaseException) -> str:
    return error.message if isinstance(error, RetryableError) else repr(error)
