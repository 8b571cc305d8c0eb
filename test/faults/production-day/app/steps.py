"""The paid work of the handlers. Each start and end goes into the ledger, as in `steps.ts`."""

import asyncio
import json
import os
import time
import uuid
from collections.abc import Awaitable, Callable
from pathlib import Path

import restate

LEDGER = os.environ["LEDGER"]


class PlannedError(Exception):
    pass


async def counted[T](
    context: restate.Context, call: str, step: str, work: Callable[[], Awaitable[T]]
) -> T:
    """Does `work` as one run of a step. Call it inside the step, so that no replay counts."""
    run = str(uuid.uuid4())

    def write(**entry: object) -> None:
        line = json.dumps({"run": run, "atMs": int(time.time() * 1000), **entry})
        with open(LEDGER, "ab", buffering=0) as ledger:
            ledger.write(f"{line}\n".encode())

    via = dict(context.request().attempt_headers).get("stet-ingress-url")
    write(kind="start", call=call, step=step, worker=os.environ["WORKER"], via=via)
    try:
        result = await work()
    except BaseException as error:
        write(kind="refused" if isinstance(error, PlannedError) else "failed", note=repr(error))
        raise
    write(kind="done", note=result)
    return result


async def use_pool(context: restate.Context, call: str) -> None:
    """Raises while the day has broken this worker's pool, and notes that as a call of its own."""

    async def fail() -> None:
        raise ConnectionError("The database pool is closed")

    if Path(f"{LEDGER}.sick.{os.environ['WORKER']}").exists():
        await counted(context, f"{call}.{uuid.uuid4()}", "connect", fail)


async def ask_provider(call: str, seconds: float, failures: int = 0) -> None:
    """Takes its time, and refuses the first `failures` requests of a call."""
    await asyncio.sleep(seconds)
    for failure in range(failures):
        mark = Path(f"{LEDGER}.{call}.{failure}")
        if not mark.exists():
            mark.touch()
            raise PlannedError("The provider is busy")
