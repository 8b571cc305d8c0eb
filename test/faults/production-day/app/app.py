"""The handlers in Python. They behave like those of the same names in `app.ts`."""

import asyncio
import hashlib
import os
import signal
from datetime import timedelta
from pathlib import Path
from typing import Any

import restate
import stet
from steps import LEDGER, ask_provider, counted, use_pool

PREFIX = os.environ["PREFIX"]
RETRY_DELAY = timedelta(seconds=15)

model = stet.limit(
    "model",
    concurrency=20,
    each=stet.Rule(
        concurrency=3, budget=stet.Budget(100_000, "tokens", per="month"), when_spent="refuse"
    ),
)
shop = restate.Service(f"{PREFIX}Shop")
assistant = stet.Service(f"{PREFIX}Assistant")
studio = restate.Service(
    f"{PREFIX}Studio", inactivity_timeout=timedelta(seconds=5), abort_timeout=timedelta(seconds=10)
)


async def step(
    context: restate.Context, call: str, name: str, seconds: float = 0.2, failures: int = 0
) -> None:
    async def work() -> None:
        await counted(context, call, name, lambda: ask_provider(call, seconds, failures))

    delay = RETRY_DELAY if failures > 0 else None
    options = restate.RunOptions(initial_retry_interval=delay, max_retry_interval=delay)
    await context.run_typed(name, work, options)


@shop.handler()
async def order(context: restate.Context, request: dict) -> str:
    await step(context, request["call"], "charge")
    await step(context, request["call"], "ship")
    return hashlib.sha256(request["text"].encode()).hexdigest()


@shop.handler()
async def job(context: restate.Context, request: dict) -> str:
    await use_pool(context, request["call"])
    await step(context, request["call"], "prepare")
    await step(context, request["call"], "work", request["seconds"], request["failures"])
    await step(context, request["call"], "report")
    return request["call"]


@shop.handler(
    name="jobOnce",
    invocation_retry_policy=restate.InvocationRetryPolicy(max_attempts=1, on_max_attempts="kill"),
)
async def job_once(context: restate.Context, request: dict) -> str:
    return await job(context, request)


@shop.handler()
async def unpack(context: restate.Context, request: dict) -> None:
    async def crash() -> None:
        await asyncio.sleep(0.5)
        os.kill(os.getpid(), signal.SIGKILL)

    async def work() -> None:
        await counted(context, request["call"], "unpack", crash)

    await context.run_typed("unpack", work)


@assistant.handler()
async def answer(context: stet.Context, request: dict[str, Any]) -> str:
    async def speak(draft: stet.Draft[str]) -> None:
        for word in range(request["words"]):
            draft.append(await asyncio.sleep(0.1, str(word)))

    async def work(draft: stet.Draft[str]) -> None:
        await counted(context, request["call"], "answer", lambda: speak(draft))

    stream = context.stream(f"users/{request['call']}")
    await stream.run(
        "answer",
        work,
        limit=model,
        cost={"tokens": 1_000},
        used=lambda _: {"tokens": request["tokens"]},
        max_attempts=3,
    )
    await stream.close()
    return request["call"]


@assistant.handler()
async def refund(context: stet.Context, request: dict[str, Any]) -> str | None:
    async def mail(approval: stet.ApprovalRequest[str]) -> None:
        link = approval.links["Approve"]
        await counted(context, request["call"], "mail", lambda: asyncio.sleep(0, link))

    async def check() -> None:
        await context.sleep(timedelta(milliseconds=100))
        await step(context, f"{request['call']}.check", "check")

    approval = context.approval(
        "Refund the order?", ["Approve", "Decline"], timeout=timedelta(days=1), send=mail
    )
    choice, _ = await asyncio.gather(approval, check())
    await step(context, request["call"], "refund")
    return choice


@studio.handler()
async def render(context: restate.Context, request: dict) -> str:
    async def draw() -> None:
        for _ in range(request["seconds"]):
            await asyncio.sleep(1)
            stet.heartbeat()

    async def work() -> None:
        await counted(context, request["call"], "render", draw)

    await stet.extend(context).step("render", work)
    await step(context, request["call"], "publish")
    return request["call"]


services = [shop, assistant, studio]

# The library of an older `--build` has no tasks.
if hasattr(stet, "task"):

    @stet.task(f"{PREFIX}Letter")
    async def letter(context: stet.Context, call: str) -> str:
        await step(context, call, "post")
        return call

    @assistant.handler()
    async def mailing(context: stet.Context, request: dict[str, Any]) -> list[str]:
        letters, call = request["letters"], request["call"]
        results = await context.fan_out(letter, letters, concurrency=4, progress=call)
        return [result.value if result.ok else result.error.message for result in results]

    services.append(letter)

if hasattr(stet, "Retry"):
    retry = stet.Retry(max_attempts=3, initial_interval=RETRY_DELAY, max_interval=RETRY_DELAY)
    webhooks = stet.Service(f"{PREFIX}Webhooks", scope="none", retry=retry)

    async def mark(context: stet.Context, request: dict[str, Any], _: stet.Failure) -> None:
        async def work() -> None:
            own_id = context.request().id
            await counted(context, request["call"], "mark", lambda: asyncio.sleep(0, own_id))

        await context.step("mark", work)

    # Its sleep suspends the job, so a replay follows it.
    @webhooks.handler(on_failure=mark, inactivity_timeout=timedelta(milliseconds=100))
    async def deliver(context: stet.Context, request: dict[str, Any]) -> None:
        call = request["call"]
        deleted = Path(f"{LEDGER}.{call}.deleted")
        if await asyncio.to_thread(deleted.exists):
            await counted(context, call, "read", lambda: ask_provider(call, 0, 1_000))
        await step(context, call, "prepare")
        await asyncio.to_thread(deleted.touch)
        await context.sleep(timedelta(seconds=1))
        await counted(context, call, "read", lambda: ask_provider(call, 0, 1_000))

    services.append(webhooks)

app = restate.app(services)

if __name__ == "__main__":
    if seconds := os.environ.get("SHUTDOWN_SECONDS"):
        stet.serve(services, shutdown_timeout=timedelta(seconds=int(seconds)))
    else:
        stet.serve(services)
