"""The handlers that `python-hosts.test.ts` runs in each way to serve."""

import asyncio
import os
import threading
import time
from datetime import UTC, datetime, timedelta

import stet
from django.db import models

log = stet.get_logger(__name__)
jobs = stet.Service(os.environ["SERVICE"], scope="none", retry=stet.Retry(max_attempts=1))
services = [jobs]
started: list[int] = []
slept: list[int] = []


class User(models.Model):
    usename = models.TextField(primary_key=True)

    class Meta:
        app_label = "jobs"
        db_table = "pg_user"
        managed = False


def user() -> str:
    return User.objects.get().usename


async def user_async() -> str:
    return (await User.objects.aget()).usename


@jobs.handler()
def plain(ctx: stet.Context) -> str:
    return user()


@jobs.handler()
async def queries(ctx: stet.Context) -> list[str]:
    steps = [await ctx.step("query", action) for action in (user, user_async)]
    return [*steps, await ctx.run_typed("query", user), await user_async()]


@jobs.handler()
async def crowd(ctx: stet.Context) -> list[int]:
    """Returns how many of 45 blocking steps ran at once, and how many ran in all."""
    gate, running = threading.Event(), []

    def block() -> int:
        running.append(None)
        gate.wait()
        return len(running)

    async def resolve() -> int:
        while len(running) < 40:  # noqa: ASYNC110 (threads fill the list)
            await asyncio.sleep(0.05)
        await asyncio.get_running_loop().getaddrinfo("127.0.0.1", 0)
        count = len(running)
        gate.set()
        return count

    blocking = [ctx.step(f"block {n}", block) for n in range(45)]
    *counts, at_once = await asyncio.gather(*blocking, ctx.step("resolve", resolve))
    return [at_once, max(counts)]


@jobs.handler()
async def late(ctx: stet.Context) -> str:
    past = datetime.now(UTC) - timedelta(seconds=5)
    await ctx.sleep(timedelta(seconds=-5))
    await ctx.sleep(past)
    sent = ctx.service_send(plain, None, at=past)
    return await ctx.attach_invocation(await sent.invocation_id(), type_hint=str)


def deliver() -> None:
    raise RuntimeError("no mail") from ConnectionError("refused")


def mark(ctx: stet.Context, order: int, failure: stet.Failure) -> None:
    log.warning("%s marks order %d", user(), order)


@jobs.handler(
    retry=stet.Retry(max_attempts=2, initial_interval=timedelta(milliseconds=1)), on_failure=mark
)
async def fail(ctx: stet.Context, order: int) -> None:
    log.warning("starts")
    await ctx.step("first", int)
    log.warning("goes on")
    await ctx.step("deliver", deliver)


def wait_for_gate() -> None:
    while not os.path.exists(f"{jobs.name}.gate"):
        time.sleep(0.05)


@jobs.handler()
def backlog(ctx: stet.Context, number: int) -> None:
    started.append(number)
    log.warning("at the gate")
    wait_for_gate()


@jobs.handler()
def chain(ctx: stet.Context, depth: int) -> int:
    """It waits for its own kind as a task of Celery would, once in each way."""
    client = stet.SyncClient(os.environ["INGRESS"], timeout=timedelta(minutes=10))
    if depth == 3:
        return client.call(chain, 2) + 1
    return client.send(chain, 1).attach() + 1 if depth == 2 else 1


@jobs.handler()
def slow(ctx: stet.Context, seconds: int) -> int:
    slept.append(seconds)
    time.sleep(seconds)
    return len(slept)
