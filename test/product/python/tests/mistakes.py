"""Mistakes that mypy must flag. With `--strict`, an ignore that hides no error is an error."""

from datetime import timedelta
from typing import Literal, assert_type

import restate
import stet
from stet.testing import Server

from services import Turn, count, paid, single, turns, users
from shop import Question, Reply, answer, ask_model, chat, title

DAY = timedelta(days=1)
both: stet.Limit[Literal["tokens", "images"]] = stet.limit(
    "both", budget=[stet.Budget(9, "tokens", per="day"), stet.Budget(9, "images", per="day")]
)


async def reply(text: str) -> Reply:
    return Reply(len(text))


def options() -> None:
    stet.limit("a", concurency=1)  # type: ignore[call-overload]
    stet.Rule(when_spent="reject")  # type: ignore[arg-type]
    stet.Budget(1, per="week")  # type: ignore[arg-type]
    stet.VirtualObject("A", expires_after="30d")  # type: ignore[arg-type]
    stet.VirtualObject("A", indexes=[title])  # type: ignore[call-arg]
    stet.Service("A", index=[title])  # type: ignore[call-arg]
    stet.Service("A", scope="confine")  # type: ignore[arg-type]
    stet.Service("A", priority=6)  # type: ignore[arg-type]
    stet.Service("A", rate=stet.Rate(1, "tokens", per=DAY))  # type: ignore[arg-type]
    stet.Service("A").handler(singleton="first")  # type: ignore[arg-type]
    stet.Service("A").handler(limit=paid, cost={"tokens": "{$.size}"})
    stet.Service("A").handler(limit=paid, cost={"token": 1})  # type: ignore[dict-item]
    users.of("acme")  # type: ignore[call-arg]


@chat.handler(kind="shared")  # type: ignore[arg-type]
async def shared_but_writes(ctx: stet.ObjectContext) -> None: ...


@chat.handler()
def plain(ctx: stet.ObjectContext, text: str) -> Reply:
    return Reply(len(text))


async def steps(ctx: stet.Context) -> None:
    assert_type(await ctx.step("a", reply, "text", limit=single), Reply)
    assert_type(await ctx.step("a", len, "text"), int)
    await ctx.step("a", reply, "text", limit=both, cost={"tokens": 1, "images": 1})
    await ctx.step("a", reply, 7)  # type: ignore[arg-type]
    await ctx.step("a", reply, "text", max_attempt=1)  # type: ignore[call-overload]
    await ctx.step("a", reply, "text", limit=users)  # type: ignore[call-overload]
    await ctx.step("a", reply, "text", limit=paid, cost={"token": 1})  # type: ignore[dict-item]
    await ctx.step("a", reply, "text", limit=single, cost={"tokens": 1})  # type: ignore[misc]
    await ctx.step("a", reply, "", limit=paid, used=lambda it: {"token": 1})  # type: ignore[dict-item]
    await ctx.step("a", reply, "", limit=paid, used=lambda it: {"tokens": it.n})  # type: ignore[attr-defined]
    await ctx.budget(paid, "token")  # type: ignore[misc]
    ctx.step("a", reply, "text")  # type: ignore[unused-coroutine]


async def streams(ctx: stet.Context) -> None:
    assert_type(await ctx.stream("a", Turn | int).messages(), list[Turn | int])
    ctx.stream("a", Turn).append("text")  # type: ignore[arg-type]
    await ctx.stream("a", Turn).run("a", ask_model, "text")  # type: ignore[arg-type]


async def links(ctx: stet.Context) -> None:
    choice = await ctx.approval("A", Literal["Yes", "No"], timeout=DAY, send=lambda it: it.title)
    assert_type(choice, Literal["Yes", "No"] | None)
    _ = choice == "yes"  # type: ignore[comparison-overlap]
    await ctx.approval("A", Literal["Y", "N"], timeout=DAY, send=lambda it: it.links["y"])  # type: ignore[call-overload]
    assert_type(await ctx.callback(Turn, timeout=DAY, send=print), Turn | None)


async def state(ctx: stet.ObjectContext, shared: stet.ObjectSharedContext) -> None:
    assert_type(await shared.get(turns), list[Turn] | None)
    assert_type((await ctx.list(chat)).objects[0][count], int | None)
    ctx.set(title, 7)  # type: ignore[misc]
    shared.set(title, "a")  # type: ignore[attr-defined]
    count.gt("7")  # type: ignore[arg-type]
    count.prefix("7")  # type: ignore[misc]
    await ctx.list(chat, sort="title")  # type: ignore[arg-type]
    ctx.object_send(answer, "key", "text")  # type: ignore[arg-type]


def others(server: Server, plain: restate.ObjectContext) -> None:
    assert_type(stet.extend(plain), stet.ObjectContext)
    assert_type(server.call(answer, Question("a"), key="a"), Reply)
    server.call(answer, "a", key="a")  # type: ignore[arg-type]
    server.set_rules({"a": {"budget": ["1/1d"]}})  # type: ignore[typeddict-unknown-key]


async def clients(client: stet.Client, blocking: stet.SyncClient) -> None:
    assert_type(await client.tenant("a").call(answer, Question("a"), key="a"), Reply)
    assert_type(await (await client.send(answer, Question("a"), key="a")).attach(), Reply)
    assert_type(blocking.invocation(answer, "inv_1").attach(), Reply)
    await client.send(answer, "a", key="a")  # type: ignore[arg-type]
    blocking.call(answer, key="a")  # type: ignore[arg-type]
    assert_type(blocking.call(plain, "a", key="a"), Reply)
    blocking.call(plain, 7, key="a")  # type: ignore[arg-type]
    blocking.tenant(None)  # type: ignore[arg-type]
