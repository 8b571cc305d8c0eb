"""A worker of `serve.test.ts`: python worker.py SERVICE library|plain [SHUTDOWN_TIMEOUT_MS]."""

import asyncio
import importlib
import os
import signal
import sys
import time
from datetime import timedelta

import restate

name, way, *timeout_ms = sys.argv[1:]
service = restate.Service(name)


async def step(label: str, ms: int) -> None:
    os.write(1, f"step {label}\n".encode())
    await asyncio.sleep(ms / 1000)


@service.handler()
async def work(ctx: restate.Context, key: str) -> None:
    await ctx.run_typed("a", step, label=f"{key}.a", ms=300)
    await ctx.run_typed("b", step, label=f"{key}.b", ms=20)


@service.handler()
async def nap(ctx: restate.Context, key: str) -> None:
    await ctx.run_typed("a", step, label=f"{key}.a", ms=0)
    try:
        await ctx.sleep(timedelta(hours=1))
    except restate.TerminalError:
        await ctx.run_typed("b", step, label=f"{key}.b", ms=0)


@service.handler()
async def hang(ctx: restate.Context, key: str) -> None:
    """Its step blocks the event loop, which the timeout must not need."""

    async def block() -> None:
        await step(key, 0)
        time.sleep(3600)  # noqa: ASYNC251

    await ctx.run_typed("a", block)


@service.handler()
async def linger(ctx: restate.Context, key: str) -> None:
    """It outlasts a lost connection, as code does that has something to clean up."""
    try:
        await ctx.run_typed("a", step, label=key, ms=2000)
    finally:
        await step("cleans", 2000)
        await step("clean", 0)


@service.handler()
async def drift(ctx: restate.Context, key: str) -> None:
    await ctx.run_typed(str(time.monotonic()), step, label=key, ms=0)
    raise RuntimeError("out of stock")


if os.environ.get("OWN_HANDLER") == "clean":
    signal.signal(signal.SIGTERM, lambda *_: os.write(1, b"step clean\n"))

if way == "plain":
    importlib.import_module("serving").run(service)
elif timeout_ms:
    timeout = timedelta(milliseconds=int(timeout_ms[0]))
    importlib.import_module("stet").serve([service], shutdown_timeout=timeout)
else:
    importlib.import_module("stet").serve([service])
