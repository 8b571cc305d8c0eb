"""Lets two tasks change their order beside Sentry's task factory, and prints the outcome."""

import asyncio
import sys
from typing import Any

import sentry_sdk
import stet
from sentry_sdk.integrations.asyncio import AsyncioIntegration
from stet._app import create_app
from stet.testing._processes import running_server, serving

service = stet.Service("Traced", scope="none")
attempts: list[None] = []


def instrument() -> None:
    """Without a DSN, Sentry sends nothing. Its integration needs a running event loop."""
    if not sentry_sdk.is_initialized():
        integrations = [AsyncioIntegration()]
        sentry_sdk.init("", integrations=integrations, auto_enabling_integrations=False)
        assert "sentry" in repr(asyncio.get_running_loop().get_task_factory())


@service.handler()
async def charge_all(ctx: stet.Context) -> list[str]:
    instrument()
    attempts.append(None)
    leader, first = "bob" if len(attempts) == 2 else "ada", asyncio.Event()

    async def charge(name: str) -> str:
        if name != leader:
            await first.wait()
        await asyncio.sleep(0.1)
        receipt = await ctx.step("charge", str, name)
        first.set()
        return receipt

    receipts = await asyncio.gather(charge("ada"), charge("bob"))
    if len(attempts) == 1:
        raise RuntimeError("replay")
    return list(receipts)


endpoint = create_app([service])


async def app(scope: Any, receive: Any, send: Any) -> None:
    if sys.argv[1] == "before":
        instrument()
    await endpoint(scope, receive, send)


if __name__ == "__main__":
    with serving(app) as url, running_server([f"--deployment={url}"]) as server:
        sys.stdout.write(f"{server.call(charge_all)} in {len(attempts)} attempts\n")
