"""A STAND-IN for the shop's own systems, which the agent's tools call inside their steps."""

import asyncio

from stet import TerminalError


async def find(tenant: str, order: int) -> str:
    await asyncio.sleep(1)
    if order > 99:
        raise TerminalError(f"There is no order {order}.")
    return f"Order {order} is on its way."


async def refund(tenant: str, order: int) -> None:
    print(f"Refunding order {order} of {tenant}", flush=True)
