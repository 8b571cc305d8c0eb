"""The tools of the agents. Each request to the shop is a step, so Stet records its result."""

import os

import httpx
from restate.extensions import current_context


async def post(path: str, **json: str) -> str:
    async with httpx.AsyncClient(timeout=120) as client:
        response = await client.post(f"{os.environ['SHOP_URL']}/{path}", json=json)
    return response.raise_for_status().text


async def find_order(order: str) -> str:
    """Says what has become of an order."""
    return await current_context().run_typed("find the order", post, path="find", order=order)


async def refund(order: str) -> str:
    """Refunds an order, if a manager approves."""
    context = current_context()
    approval, decision = context.awakeable(type_hint=bool)
    await context.run_typed("ask a manager", post, path="ask", order=order, approval=approval)
    if not await decision:
        return "The manager has refused."
    key = str(context.uuid())
    return await context.run_typed("refund", post, path="refund", order=order, key=key)
