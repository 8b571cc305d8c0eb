"""`serve`: reads its settings, runs the server, and ends the process after a signal."""

import asyncio
import errno
import importlib.metadata
import os
import re
import signal
import socket
import sys
import threading
import time
from collections.abc import Iterable, Sequence
from datetime import timedelta
from typing import TYPE_CHECKING, Any, NoReturn

import restate
from restate.server import install_shutdown_hook

from ._app import create_app
from ._options import names_options

if TYPE_CHECKING:
    from ._draining_server import DrainingServer

#: With a `preStop` of 5 s, this leaves 5 s of the 30 s that Kubernetes allows by default.
_SHUTDOWN_TIMEOUT = timedelta(seconds=20)
#: `_draining_server` uses private parts of Hypercorn, which any other version may change.
_HYPERCORN_VERSION = "0.18."
_SIGNALS = (signal.SIGTERM, signal.SIGINT)
_PUBLIC_KEY = re.compile("publickeyv1_[1-9A-HJ-NP-Za-km-z]{32,44}")
_WORKER_NAME = re.compile("[!-~]([ -~]{0,98}[!-~])?")
_PORT_MAX = 65_535
#: Launchers forward a signal that the whole process group got, so one signal can arrive twice.
_ECHO_SECONDS = 0.1
#: A process without open calls gets at least this long to exit by itself.
_EXIT_SECONDS = 1
_NAMED_CALLS_MAX = 20


@names_options(restate.app)
def serve(
    services: Iterable[restate.Servable],
    *,
    port: int | None = None,
    host: str | None = None,
    identity_keys: Sequence[str] | None = None,
    worker_name: str | None = None,
    shutdown_timeout: timedelta = _SHUTDOWN_TIMEOUT,
    **options: Any,
) -> None:
    """Serves handlers with Hypercorn until SIGTERM or SIGINT. Call it in the main thread.

    It then takes no more calls, and returns when running steps are recorded. If calls are still
    open after `shutdown_timeout`, it names them and ends the process with 1. A handler that
    the program has set for the signal runs after the drain.

    Args:
        services: The services, objects and workflows, as for `restate.app`.
        port: The default is the variable `PORT`, or 9080. With 0, the system chooses a free port.
        host: The default is the variable `BIND_IP`, or 127.0.0.1. A container needs 0.0.0.0.
        identity_keys: The nodes' public keys. The default is `REQUEST_IDENTITY_KEYS`, separated
            by commas.
        worker_name: Stet tells processes apart by this name. The default is the host's name and
            the process id.
        shutdown_timeout: How long the process may take to end after the signal.
        options: Further options of `restate.app`.

    Raises:
        ValueError: If an option or a variable has a wrong value.
        ImportError: If Hypercorn is missing, or has another version than 0.18.
        OSError: If it cannot listen.
    """
    _check_hypercorn()
    from ._draining_server import DrainingServer  # noqa: PLC0415

    _check_caller()
    if not isinstance(services, Iterable):
        raise TypeError("serve needs a list of services: stet.serve([greeter])")
    address = _read_host(host), _read_port(port)
    keys, name = read_keys(identity_keys), _read_name(worker_name)
    if not isinstance(shutdown_timeout, timedelta) or shutdown_timeout < timedelta(0):
        raise ValueError("shutdown_timeout must be a timedelta, such as timedelta(minutes=5)")
    server = DrainingServer(create_app(services, identity_keys=keys, **options), name)

    own_handlers = {number.value: signal.getsignal(number) for number in _SIGNALS}

    async def run() -> int:
        url = await _listen(server, *address)
        signalled = _handle_signals(server, shutdown_timeout.total_seconds())
        if keys is None:
            report("Signatures are not checked. In production, set REQUEST_IDENTITY_KEYS")
        report(f"Worker {name} listens on {url}")
        number = await signalled
        if calls := server.open_calls():
            report(f"Stopping. Open calls to wait for: {len(calls)}")
        await server.drain()
        return number

    received = asyncio.run(run())
    own_handler = own_handlers[received]
    if callable(own_handler) and own_handler is not signal.default_int_handler:
        own_handler(received, None)


def _check_hypercorn() -> None:
    try:
        version = importlib.metadata.version("hypercorn")
    except importlib.metadata.PackageNotFoundError:
        version = "none"
    if not version.startswith(_HYPERCORN_VERSION):
        remedy = f'pip install "hypercorn=={_HYPERCORN_VERSION}*"'
        raise ImportError(f"stet.serve needs Hypercorn 0.18, and found {version}. Run: {remedy}")


def _check_caller() -> None:
    if threading.current_thread() is not threading.main_thread():
        raise RuntimeError("Call stet.serve in the main thread, since only that gets signals")
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return
    raise RuntimeError("Call stet.serve outside async functions, since it runs its own event loop")


async def _listen(server: DrainingServer, host: str, port: int) -> str:
    try:
        return await server.listen(host, port)
    except OSError as error:
        remedy = (
            "End what listens there, or set another PORT"
            if error.errno == errno.EADDRINUSE
            else "Set BIND_IP to an address of this machine, and PORT to one that you may open"
        )
        raise OSError(error.errno, f"Cannot listen: {error.strerror}. {remedy}") from None


def _read_port(option: int | None) -> int:
    text = os.environ.get("PORT", "9080") if option is None else str(option)
    if not text.isdecimal() or int(text) > _PORT_MAX:
        source = "PORT" if option is None else "port"
        raise ValueError(f'{source} must be a number from 0 to {_PORT_MAX}, not "{text}"')
    return int(text)


def _read_host(option: str | None) -> str:
    """Python takes an empty host for all interfaces."""
    host = (os.environ.get("BIND_IP", "127.0.0.1") if option is None else option).strip()
    if not host:
        source = "BIND_IP" if option is None else "host"
        raise ValueError(f"{source} must be an address such as 0.0.0.0, but is empty")
    return host


def read_keys(option: Sequence[str] | None) -> list[str] | None:
    """The error leaves the value out, which may be a private key."""
    source, given = "identity_keys", option
    if given is None:
        source = "REQUEST_IDENTITY_KEYS"
        if source not in os.environ:
            return None
        given = os.environ[source].split(",")
    keys = [str(key).strip() for key in given]
    if not keys or not all(map(_PUBLIC_KEY.fullmatch, keys)):
        remedy = "the public keys that your nodes log at their start, such as publickeyv1_…"
        raise ValueError(f"{source} must be {remedy}")
    return keys


def _read_name(option: str | None) -> str:
    if option is None:
        return f"{re.sub('[^!-~]', '?', socket.gethostname())[:89]}/{os.getpid()}"
    if not _WORKER_NAME.fullmatch(option):
        raise ValueError("worker_name must have 1 to 100 printable ASCII characters")
    return option


def _handle_signals(server: DrainingServer, timeout_seconds: float) -> asyncio.Future[int]:
    """Returns the future number of the first signal.

    Neither the timeout nor the second signal needs the event loop, which a handler may block.
    """
    loop = asyncio.get_running_loop()
    signalled: asyncio.Future[int] = loop.create_future()
    signalled_at: float | None = None

    def give_up() -> None:
        time.sleep(timeout_seconds)
        if not server.open_calls():
            time.sleep(_EXIT_SECONDS)
        _exit(server.open_calls(), "the end of shutdown_timeout", 1)

    def on_signal(number: int, _: object) -> None:
        nonlocal signalled_at
        if signalled_at is None:
            signalled_at = time.monotonic()
            threading.Thread(target=give_up, name="stet shutdown", daemon=True).start()
            loop.call_soon_threadsafe(signalled.set_result, number)
        elif time.monotonic() - signalled_at >= _ECHO_SECONDS:
            _exit(server.open_calls(), "a second signal", 128 + number)

    # After a SIGTERM, the SDK ends responses before their requests. Hypercorn then fails at the
    # next data of such a request, with all calls of its connection. The SDK installs its handler
    # once for each event loop, so this installs it now, and removes it.
    if sys.platform != "win32":
        install_shutdown_hook(loop, lambda: None)
        loop.remove_signal_handler(signal.SIGTERM)
    for number in _SIGNALS:
        signal.signal(number, on_signal)
    return signalled


def _exit(calls: list[str], cause: str, code: int) -> NoReturn:
    """Ends the process without waiting for the threads of steps."""
    try:
        if calls:
            names = "".join(f"\n  {call}" for call in calls[:_NAMED_CALLS_MAX])
            outcome = "Stet retries them, and repeats their unfinished steps"
            report(f"Calls cut off at {cause}: {len(calls)}. {outcome}{names}")
        else:
            report(f"Exiting at {cause}. No call is open, but other code still runs")
        sys.stdout.flush()
    finally:
        os._exit(code)


def report(text: str) -> None:
    print(f"[stet] {text}", file=sys.stderr, flush=True)  # noqa: T201
