"""What a mount adds to the SDK's app. `test/integration/mount` runs it in real frameworks."""

import asyncio
from typing import Any
from unittest.mock import AsyncMock

import httpx2
import pytest
import restate
import stet
from stet._mount_response import Response


@pytest.mark.parametrize(
    ("variables", "status"),
    [
        ({}, 503),
        ({"STET_DEV": "0"}, 503),
        ({"STET_DEV": "1"}, 200),
        *(
            ({"STET_DEV": "1", "REQUEST_IDENTITY_KEYS": keys}, 503)
            for keys in ("", "secret", "publickeyv1_" + "7" * 35)
        ),
    ],
)
def test_unsigned_discovery(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    variables: dict[str, str],
    status: int,
) -> None:
    client = httpx2.AsyncClient(transport=httpx2.ASGITransport(stet.asgi([])))
    monkeypatch.setattr("os.environ", variables)
    headers = {"accept": "application/vnd.restate.endpointmanifest.v3+json"}

    for _ in range(2):
        response = asyncio.run(client.get("http://localhost/api/stet/discover", headers=headers))

    assert response.status_code == status
    assert "secret" not in response.text
    assert capsys.readouterr().err.count("takes unsigned requests") == (status == 200)


@pytest.mark.parametrize(
    ("options", "bound"), [({}, "8"), ({"concurrency": 1}, "1"), ({"concurrency": None}, None)]
)
def test_each_service_declares_the_bound_of_its_mount(
    monkeypatch: pytest.MonkeyPatch, options: dict[str, Any], bound: str | None
) -> None:
    monkeypatch.setenv("STET_DEV", "1")
    app = stet.asgi([stet.Service("Own"), restate.Service("Plain")], **options)
    client = httpx2.AsyncClient(transport=httpx2.ASGITransport(app))
    headers = {"accept": "application/vnd.restate.endpointmanifest.v3+json"}

    manifest = asyncio.run(client.get("http://localhost/discover", headers=headers)).json()

    found = [it.get("metadata", {}) for it in manifest["services"]]
    assert [(it.get("stet.scope"), it.get("stet.app-concurrency")) for it in found] == [
        ("confined", bound),
        (None, bound),
    ]


@pytest.mark.parametrize("concurrency", [0, 1.5, "8", True])
def test_a_wrong_bound_is_refused(concurrency: Any) -> None:
    with pytest.raises(ValueError, match="concurrency must be"):
        stet.asgi([], concurrency=concurrency)


@pytest.mark.parametrize(
    ("header", "status", "more_body", "is_kept"),
    [
        (b"stet-keep-alive", 200, False, True),
        (b"other", 200, False, False),
        (b"stet-keep-alive", 401, False, False),
        (b"stet-keep-alive", 200, True, False),
    ],
)
def test_a_silent_response_gets_frames_only_if_its_node_expects_them(
    monkeypatch: pytest.MonkeyPatch, header: bytes, status: int, more_body: bool, is_kept: bool
) -> None:
    monkeypatch.setattr("stet._mount_response._SILENCE_SECONDS_MAX", 0)
    scope = {"path": "/invoke/Jobs/discover", "headers": [(header, b"1")]}
    receive = AsyncMock(return_value={"type": "http.request", "more_body": more_body})
    send = AsyncMock()

    async def endpoint(_: Any, read: Any, write: Any) -> None:
        await write({"type": "http.response.start", "status": status, "headers": []})
        await read()
        await asyncio.sleep(0.001)
        await write({"type": "http.response.body", "body": b"end"})
        await asyncio.sleep(0.001)

    asyncio.run(Response(scope, receive, send, 8).run(endpoint))

    head, *frames, last = [call.args[0].get("body") for call in send.call_args_list]
    expected = {bytes.fromhex("ffff000000000000")} if is_kept else set()
    assert (head, set(frames), last) == (None, expected, b"end")
