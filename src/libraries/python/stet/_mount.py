"""Serves handlers as a route of a FastAPI or Django app."""

import functools
import json
import os
from collections.abc import Iterable, Sequence
from typing import Any, Literal

import restate

from ._app import AsgiApp, create_app
from ._mount_response import Response
from ._options import names_options
from ._serve import read_keys, report

_NO_KEYS = (
    "This app cannot check Stet's signatures. Set REQUEST_IDENTITY_KEYS to the publickeyv1_… that "
    "your nodes log at their start. In development, set STET_DEV=1"
)
_UNSIGNED = (
    "This app takes unsigned requests, so anybody who reaches it can run its handlers. "
    "In production, set REQUEST_IDENTITY_KEYS"
)
#: This is below the size of the usual pools of database connections.
_ASGI_CONCURRENCY = 8
#: Each call holds one of the few threads or workers that also serve pages.
_WSGI_CONCURRENCY = 2
#: The scope of a request that a WSGI server has received has this key.
WSGI = "stet.wsgi"


@names_options(restate.app)
def asgi(
    services: Iterable[restate.Servable],
    *,
    identity_keys: Sequence[str] | None = None,
    concurrency: int | Literal["auto"] | None = "auto",
    **options: Any,
) -> AsgiApp:
    """Returns the app for `app.mount("/api/stet", stet.asgi(services))` in FastAPI or Starlette.

    Without keys it answers 503, unless the variable `STET_DEV` is 1.

    Args:
        services: The services, objects and workflows, as for `restate.app`.
        identity_keys: The nodes' public keys. The default is `REQUEST_IDENTITY_KEYS`, separated
            by commas.
        concurrency: How many calls Stet runs at a time in all processes of the app, so that pages
            have room. The default is 8, or 2 under WSGI. With None, there is no bound.
        options: Further options of `restate.app`.
    """
    if not isinstance(services, Iterable):
        raise TypeError("A mount needs a list of services, such as [greeter]")
    if concurrency not in ("auto", None) and (type(concurrency) is not int or concurrency < 1):
        raise ValueError("concurrency must be a whole number from 1, or None for no bound")
    # The SDK would take a proxy's HTTP/1.0 for a connection that streams both ways.
    options.setdefault("protocol", "request_response")
    calls = concurrency if isinstance(concurrency, int) else 0
    create = functools.partial(create_app, list(services), calls, **options)
    unchecked = create()

    @functools.cache
    def endpoint() -> AsgiApp:
        """Reads the keys at the first request, since an app may load `.env` after its routes."""
        try:
            if keys := read_keys(identity_keys):
                return create(identity_keys=keys)
        except ValueError as error:
            return _refusing(str(error))
        except Exception as error:
            # The SDK does not export its error for a key.
            return _refusing(f"A public key is damaged: {error}. Copy it from a node's log again")
        if os.environ.get("STET_DEV") != "1":
            return _refusing(_NO_KEYS)
        report(_UNSIGNED)
        return unchecked

    async def app(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "http":
            default = _WSGI_CONCURRENCY if scope.get(WSGI) else _ASGI_CONCURRENCY
            bound = default if concurrency == "auto" else concurrency
            await Response(scope, receive, send, bound).run(endpoint())

    return app


@names_options(restate.app)
def django_path(
    services: Iterable[restate.Servable],
    route: str = "api/stet/",
    *,
    identity_keys: Sequence[str] | None = None,
    concurrency: int | Literal["auto"] | None = "auto",
    **options: Any,
) -> Any:
    """Returns an entry for Django's `urlpatterns`, under WSGI or ASGI. `asgi` has the options."""
    from ._django import create_path  # noqa: PLC0415

    app = asgi(services, identity_keys=identity_keys, concurrency=concurrency, **options)
    return create_path(route, app)


def _refusing(message: str) -> AsgiApp:
    report(message)
    body = json.dumps({"code": "MOUNT_NOT_CONFIGURED", "message": message}, ensure_ascii=False)

    async def app(_: Any, receive: Any, send: Any) -> None:
        # A server may reset a connection with an unread body, and the node would miss the remedy.
        while (await receive()).get("more_body"):
            pass
        headers = [(b"content-type", b"application/json")]
        await send({"type": "http.response.start", "status": 503, "headers": headers})
        await send({"type": "http.response.body", "body": body.encode()})

    return app
