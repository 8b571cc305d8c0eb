"""The services that all tests share. A test gives `play` the script that its handler runs."""

import asyncio
import json
import time
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import pydantic
import restate
import stet
from stet._fan_out_parts import run_part
from stet.testing import Call, Server

import failing
import imports
import jobs
import shop

WAIT = 50
MOMENT = timedelta(milliseconds=100)
HOUR = timedelta(hours=1)

paid = stet.limit(
    "paid",
    concurrency=2,
    each=stet.Rule(budget=stet.Budget(1_000, "tokens", per="month"), when_spent="refuse"),
)
single = stet.limit("single", concurrency=1)
own_keys = stet.limit(
    "own-keys", each=stet.Rule(budget=stet.Budget(1_000, "tokens", per="month"), own_api_key=True)
)
users = stet.limit("users", each=stet.Rule(), each_key=stet.Rule(budget=stet.Budget(5, per="day")))


@dataclass(frozen=True)
class Turn:
    text: str


class Order(pydantic.BaseModel):
    order_id: int = pydantic.Field(alias="orderId")


turns = stet.State("turns", list[Turn])
count = turns.field("count", "length", int)
agent = stet.VirtualObject("Agent", index=[count])
signup = stet.Workflow("Signup")
plain = restate.Service("Plain")
helper = stet.Service("Helper", scope="inherit")

_scripts: dict[str, Callable[[stet.ObjectContext], Awaitable[object]]] = {}
_failed: set[str] = set()


@agent.handler()
async def run_script(ctx: stet.ObjectContext) -> Any:
    return await _scripts[ctx.key()](ctx)


def play(
    server: Server, script: Callable[[stet.ObjectContext], Awaitable[object]], tenant: str = "acme"
) -> Call[Any]:
    """Starts a script for a tenant, in an object that has the tenant's name as its key."""
    _scripts[tenant] = script
    return server.tenant(tenant).send(run_script, key=tenant)


def post(url: str, body: str | None = None) -> int:
    headers = {"content-type": "application/json"}
    request = urllib.request.Request(url, (body or "").encode(), headers, method="POST")
    try:
        with urllib.request.urlopen(request) as response:
            return int(response.status)
    except urllib.error.HTTPError as error:
        with error:
            return error.code


class Work:
    """Functions for steps, which note what has become of each."""

    def __init__(self) -> None:
        self.starts: Counter[str] = Counter()
        self.ends: list[str] = []
        self.cancelled: list[str] = []
        self.released: set[str] = set()

    async def do(self, name: str) -> str:
        self.released.add(name)
        return await self.block(name)

    async def block(self, name: str) -> str:
        """Runs until its name is released."""
        self.starts[name] += 1
        try:
            while name not in self.released:  # noqa: ASYNC110 (other threads release it too)
                await asyncio.sleep(0.01)
        except asyncio.CancelledError:
            self.cancelled.append(name)
            raise
        self.ends.append(name)
        return name

    async def finish(self, other: str, name: str) -> str:
        self.released.add(other)
        return await self.do(name)

    def wait_for(self, *names: str) -> None:
        until(lambda: all(self.starts[name] for name in names))


def until[T](probe: Callable[[], T]) -> T:
    deadline = time.monotonic() + WAIT
    while not (found := probe()):
        assert time.monotonic() < deadline
        time.sleep(0.02)
    return found


def fail_once(ctx: restate.Context) -> None:
    """Fails the first attempt that gets here, so that the handler is replayed."""
    if ctx.request().id not in _failed:
        _failed.add(ctx.request().id)
        raise RuntimeError("This attempt fails on purpose")


@helper.handler()
async def echo(ctx: stet.Context, text: str) -> str:
    return text


#: Counts the runs of the step that hangs, by its number of attempts.
hung: Counter[int] = Counter()


@helper.handler(inactivity_timeout=MOMENT, abort_timeout=MOMENT)
async def hang(ctx: stet.Context, attempts: int) -> None:
    async def wait() -> None:
        hung[attempts] += 1
        await asyncio.Event().wait()

    await ctx.step("wait", wait, max_attempts=attempts)


def query(server: Server, text: str) -> Any:
    headers = {"content-type": "application/json", "accept": "application/json"}
    body = json.dumps({"query": text}).encode()
    request = urllib.request.Request(f"{server.admin}/query", body, headers)
    with urllib.request.urlopen(request) as response:
        return json.load(response)["rows"]


def last_failure(server: Server, invocation: str, part: str) -> str:
    """Waits until an attempt has failed with a message that has this part."""
    text = f"SELECT last_failure FROM sys_invocation WHERE id = '{invocation}'"
    rows = until(lambda: [it for it in query(server, text) if part in str(it)])
    return str(rows[0]["last_failure"])


def journal_of(server: Server, invocation: str) -> list[str]:
    """Returns the commands of an invocation with the members of their parameters."""
    text = f"SELECT entry_json FROM sys_journal WHERE id = '{invocation}' ORDER BY index"
    entries = [json.loads(row["entry_json"]) for row in query(server, text)]
    names = []
    for entry in entries:
        for kind, command in entry.get("Command", {}).items():
            if "request" in command:
                request = command["request"]
                parameter = json.loads(bytes(request["parameter"]))
                names.append(
                    f"{request['invocation_target']['Service']['handler']} {list(parameter)}"
                )
            else:
                names.append(f"{kind} {command['name']}".strip())
    return names


@signup.main(limit=users.of("{scope}", "{$.orderId}"))
async def order(ctx: stet.WorkflowContext, given: Order) -> Order:
    async def copy(draft: stet.Draft[Order]) -> Order:
        draft.append(given)
        return given

    return await ctx.stream("orders", Order).run("copy", copy)


@plain.handler()
async def write(ctx: restate.Context) -> int:
    reply = await stet.extend(ctx).stream("plain").run("write", shop.ask_model, "a", limit=single)
    return reply.tokens


@stet.task("Forgotten", idempotency_retention=timedelta(0))
async def forgotten(ctx: stet.Context, item: int) -> int:
    return item


@plain.handler(metadata={"library.order": "2"})
async def earlier_part(ctx: restate.Context) -> str:
    """Collects an expired item, in a call that has begun under 0.6.0."""
    call = ctx.generic_call("Forgotten", "item", b"1", idempotency_key="gone", scope="acme")
    await call
    part: Any = {"total": 1, "concurrency": 1, "progress": None, "root": None, "first": 1}
    part |= {"failed": 0, "bytes": 0, "running": [(0, await call.invocation_id())], "items": []}
    return (await run_part(ctx, "Forgotten", part))["outcomes"][0][1]


app = [
    forgotten,
    agent,
    signup,
    plain,
    helper,
    shop.chat,
    shop.desk,
    *jobs.services,
    *imports.services,
    *failing.services,
]
