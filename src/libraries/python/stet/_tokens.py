"""Gets tokens for end users. An application's backend does that, outside of any handler."""

import asyncio
import json
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import TypedDict, Unpack

from ._durations import print_duration
from ._http import Connection, Response
from ._options import names_options

_TIMEOUT_SECONDS = 10


class _Limits(TypedDict, total=False):
    tenant: str
    user: str
    services: Sequence[str]
    keys: Sequence[str]
    rate: str
    expires_in: timedelta


@dataclass(frozen=True)
class EndUserToken:
    token: str = field(repr=False)
    expires_at: datetime


class TokenError(Exception):
    """Stet has refused to create a token, or has not answered. Then `status` is 0."""

    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


@names_options(_Limits)
async def create_token(url: str, token: str, **limits: Unpack[_Limits]) -> EndUserToken:
    """Returns a token of the role `end-user`, for a page or an MCP client. Stet stores nothing.

    `url` is that of the ingress, and `token` the backend's own, of the role `caller`. With `user`,
    the new token reaches the objects and streams with keys like `users/NAME` and
    `users/NAME/7`. It lasts an hour by default, and a day at most.
    """
    for name, value in {"url": url, "token": token, **limits}.items():
        # A failed lookup of the user must not give a token for all users.
        if value is None or value == "":
            raise TypeError(f"create_token has no value for {name}")
    if not re.fullmatch(r"[!-~]+", token):
        raise TypeError("The token has a space or a line break")
    request = {("scope" if name == "tenant" else name): value for name, value in limits.items()}
    if "expires_in" in limits:
        request["expires_in"] = print_duration(limits["expires_in"], "expires_in")
    status, body, _ = await _post(url, token, json.dumps(request).encode())
    message = f"{url} has answered {status} without a token. Is it Stet's ingress?"
    try:
        answer = json.loads(body)
        if status == 201:
            return EndUserToken(answer["token"], datetime.fromisoformat(answer["expires_at"]))
        message = str(answer["message"])
    except ValueError, KeyError, TypeError:
        pass
    raise TokenError(status, message)


async def _post(url: str, token: str, body: bytes) -> Response:
    connection = Connection(url.rstrip("/"))
    try:
        async with asyncio.timeout(_TIMEOUT_SECONDS):
            return await connection.post("/stet.tokens", body, {"authorization": f"Bearer {token}"})
    except OSError as error:
        raise TokenError(0, f"Stet cannot be reached at {url}") from error
    finally:
        await connection.close()
