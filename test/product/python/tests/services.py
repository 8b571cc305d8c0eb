"""The services that all tests share. A test gives `play` the script that its handler runs."""

import json
import urllib.request
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, TypeVar

import pydantic
import restate
import stet
from stet.testing import Call, Server

import shop

T = TypeVar("T")

paid = stet.limit(
    "paid",
    concurrency=2,
    each=stet.Rule(budget=stet.Budget(1_000, "tokens", per="month"), when_spent="refuse"),
)
single = stet.limit("single", concurrency=1)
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

_scripts: dict[str, Callable[[stet.ObjectContext], Awaitable[object]]] = {}


@agent.handler()
async def run_script(ctx: stet.ObjectContext) -> Any:
    return await _scripts[ctx.key()](ctx)


def play(
    server: Server, script: Callable[[stet.ObjectContext], Awaitable[object]], tenant: str = "acme"
) -> Call[Any]:
    """Starts a script for a tenant, in an object that has the tenant's name as its key."""
    _scripts[tenant] = script
    return server.tenant(tenant).send(run_script, key=tenant)


def journal_of(server: Server, invocation: str) -> list[str]:
    """Returns the commands of an invocation with the members of their parameters."""
    query = f"SELECT entry_json FROM sys_journal WHERE id = '{invocation}' ORDER BY index"
    headers = {"content-type": "application/json", "accept": "application/json"}
    body = json.dumps({"query": query}).encode()
    with urllib.request.urlopen(
        urllib.request.Request(f"{server.admin}/query", body, headers)
    ) as r:
        entries = [json.loads(row["entry_json"]) for row in json.load(r)["rows"]]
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


app = restate.app([agent, signup, plain, shop.chat, shop.desk])
