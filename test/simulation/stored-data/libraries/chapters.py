"""The chapters of `chapters.ts`, for Python. Add chapters, and never change one."""

import asyncio
import os
from collections.abc import Awaitable, Callable
from datetime import timedelta
from pathlib import Path
from typing import Any

import restate
import stet

ERA = os.environ["ERA"]
MAILBOX = Path(os.environ["MAILBOX"])
LONG = timedelta(days=300)
HOUR = timedelta(hours=1)
CHOICES = ["Approve", "Decline"]

model = stet.limit(
    "python-model",
    concurrency=10,
    each=stet.Rule(budget=stet.Budget(1_000, "tokens", per="month"), when_spent="refuse"),
)
single = stet.limit("python-single", concurrency=1)
PAID: dict[str, Any] = {"limit": model, "cost": {"tokens": 100}}
title = stet.State("title", str)
book = stet.VirtualObject("Python", index=[title], journal_retention=timedelta(days=36_500))


def post(name: str, text: str = "") -> None:
    (MAILBOX / name).write_text(f"{text}\n")


async def work(name: str, ms: int = 0) -> str:
    await asyncio.sleep(ms / 1_000)
    return f"{name} {ERA}"


async def fail(error: Exception) -> str:
    raise error


async def hang(name: str) -> str:
    post(name)
    if ERA == "then":
        await asyncio.Event().wait()
    return await work(name)


async def caught(step: Awaitable[str]) -> str:
    try:
        return await step
    except restate.TerminalError as error:
        return f"failed with {error.status_code}"


async def approve(ctx: stet.ObjectContext, name: str) -> str | None:
    return await ctx.approval(
        name, CHOICES, timeout=LONG, send=lambda request: post(name, request.links["Approve"])
    )


async def steps(ctx: stet.ObjectContext) -> Any:
    results = [
        await ctx.step("plain", work, "plain"),
        await ctx.step("paid", work, "paid", **PAID, used=lambda _: {"tokens": 40}),
        await caught(ctx.step("refused", fail, restate.TerminalError("no", 402))),
        await caught(ctx.step("too dear", work, "too dear", limit=model, cost={"tokens": 990})),
    ]
    budget = await ctx.budget(model, "tokens")
    return [*results, budget and budget.left]


async def parallel(ctx: stet.ObjectContext) -> Any:
    async def chain(index: int, ms: int) -> str:
        first = await ctx.step("first", work, f"first {index}", ms, **PAID)
        return await ctx.step("second", work, f"{first}, second", 300 - ms)

    return await asyncio.gather(*(chain(index, ms) for index, ms in enumerate([300, 0, 150])))


async def retries(ctx: stet.ObjectContext) -> Any:
    runs = 0

    async def flaky() -> str:
        nonlocal runs
        runs += 1
        return await (fail(RuntimeError("flaky")) if runs < 3 else work(f"run {runs}"))

    return await asyncio.gather(
        ctx.step("flaky", flaky, **PAID, max_attempts=3),
        caught(ctx.step("broken", fail, RuntimeError("broken"), max_attempts=2)),
        ctx.step("slow", work, "slow", 500),
    )


async def streams(ctx: stet.ObjectContext) -> Any:
    async def write(draft: stet.Draft[str], name: str, ms: int) -> str:
        draft.append(ERA)
        return await work(name, ms)

    stream, other = ctx.stream("answer"), ctx.stream("other")
    await stream.create(close_with_handler=True)
    await stream.share(expires_in=LONG)
    await stream.append("hello")
    written = await asyncio.gather(
        stream.run("write", write, "answer", 200, **PAID),
        other.run("write", write, "other", 0, keep=True),
    )
    read = [await stream.messages(), (await other.read()).messages]
    await other.close()
    await other.delete()
    return [*written, *read]


async def links(ctx: stet.ObjectContext) -> Any:
    return [
        await approve(ctx, "links.approval"),
        await ctx.callback(str, timeout=LONG, send=lambda url: post("links.callback", url)),
        await ctx.approval(
            "Nobody answers",
            CHOICES,
            timeout=timedelta(seconds=1),
            show=lambda request: ctx.set(title, request.title),
        )
        or "late",
    ]


async def listed(ctx: stet.ObjectContext) -> Any:
    return [len((await ctx.list(book, limit=5)).objects)]


async def cancelled(ctx: stet.ObjectContext) -> Any:
    return [
        await caught(ctx.step("hang", hang, "cancelled.step", **PAID)),
        await ctx.step("clean up", work, "clean up"),
    ]


async def in_retry(ctx: stet.ObjectContext) -> Any:
    async def busy() -> str:
        return await (fail(RuntimeError("busy")) if ERA == "then" else work("busy"))

    delay: dict[str, Any] = {"initial_retry_interval": HOUR, "max_retry_interval": HOUR}
    return await asyncio.gather(
        ctx.step("busy", busy, **PAID, max_attempts=2, **delay), ctx.step("beside", work, "beside")
    )


async def in_approval(ctx: stet.ObjectContext) -> Any:
    return await asyncio.gather(
        approve(ctx, "in-approval.open"), approve(ctx, "in-approval.answered")
    )


async def in_step(ctx: stet.ObjectContext) -> Any:
    return await asyncio.gather(
        ctx.step("hang", hang, "in-step.step", limit=single), ctx.step("beside", work, "beside")
    )


async def at_permit(ctx: stet.ObjectContext) -> Any:
    return [
        await ctx.step("before", work, "before"),
        await ctx.step("behind", work, "behind", limit=single),
    ]


@stet.task("PythonItem")
async def task(ctx: stet.Context, item: int) -> str:
    if item == 1:
        raise restate.TerminalError("bad item")
    if item in (2, 3):
        return await ctx.step("item", hang, f"in-fan-out.{item}")
    return await ctx.step("item", work, f"item {item}")


async def fan_out(ctx: stet.ObjectContext, items: list[int]) -> Any:
    results = await ctx.fan_out(task, items, concurrency=2, progress="progress")
    return [result.value if result.ok else result.error.message for result in results]


CHAPTERS: dict[str, Callable[[stet.ObjectContext], Awaitable[Any]]] = {
    "steps": steps,
    "parallel": parallel,
    "retries": retries,
    "streams": streams,
    "links": links,
    "list": listed,
    "cancelled": cancelled,
    "in-retry": in_retry,
    "in-approval": in_approval,
    "in-step": in_step,
    "at-permit": at_permit,
    "fan-out": lambda ctx: fan_out(ctx, [0, 1, 4]),
    "in-fan-out": lambda ctx: fan_out(ctx, [0, 1, 2, 3, 4]),
}


@book.handler()
async def play(ctx: stet.ObjectContext) -> Any:
    """Plays the chapter of its key, and returns its results once the awakeable is resolved."""
    awakeable, resolved = ctx.awakeable(type_hint=bool)
    post(f"{ctx.key()}.awakeable", awakeable)
    ctx.set(title, ctx.key())
    results = await CHAPTERS[ctx.key()](ctx)
    await ctx.step("end", post, f"{ctx.key()}.end")
    await resolved
    return results


app = restate.app([book, task])
