"""The services that all tests share. A test gives `play` the script that its handler runs."""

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
