"""A provider's 429 becomes a retry with its delay."""

import time
from datetime import UTC, datetime, timedelta

import httpx2
import pytest
from restate.exceptions import RetryableError, TerminalError
from stet._provider_errors import backing_off


def failure(status: int, headers: dict[str, str]) -> Exception:
    """The errors of OpenAI's and Anthropic's clients have such a response too."""
    request = httpx2.Request("POST", "http://model.invalid")
    response = httpx2.Response(status, headers=headers)
    return httpx2.HTTPStatusError("slow down", request=request, response=response)


def raised_for(error: Exception) -> Exception:
    with pytest.raises(Exception, match=r"\w") as raised, backing_off():
        raise error
    return raised.value


@pytest.mark.parametrize(
    ("headers", "ms"),
    [
        ({"Retry-After": "20"}, 20_000),
        ({"retry-after": "0.25"}, 250),
        ({"retry-after": "1", "retry-after-ms": "80"}, 80),
        ({"retry-after": "Fri, 01 Jan 2027 00:00:09 GMT"}, 9_000),
        *(({"retry-after": text}, None) for text in ("soon", "-5", "nan", "inf", "1e300")),
        ({}, None),
    ],
)
def test_a_429_backs_off(
    headers: dict[str, str], ms: int | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(time, "time", datetime(2027, 1, 1, tzinfo=UTC).timestamp)
    wrapper = RuntimeError("the agent has failed")
    wrapper.__cause__ = failure(429, headers)

    raised = raised_for(wrapper)

    assert isinstance(raised, RetryableError)
    assert raised.retry_after == (ms and timedelta(milliseconds=ms))
    delay = "" if ms is None else f" retry-after-ms={ms}"
    assert raised.message == f"PROVIDER_BUSY: the provider has answered 429{delay} (slow down)"


def test_other_errors_pass_unchanged() -> None:
    circular = ValueError("order 429 not found")
    circular.__cause__ = circular

    for error in (circular, failure(500, {}), TerminalError("give up", 429)):
        assert raised_for(error) is error
