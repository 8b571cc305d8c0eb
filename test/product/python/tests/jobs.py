"""The services that the tests of the clients call."""

from dataclasses import dataclass

import stet
from reports import report

runs: list[str] = []
mail = stet.Service("JobMail", scope="inherit")
cart = stet.VirtualObject("JobCart", scope="inherit")
order = stet.Workflow("JobOrder", scope="inherit")
services = (mail, cart, order, report)


@dataclass
class Done:
    text: str


async def _work(ctx: stet.Context, text: str) -> Done:
    await ctx.run_typed("count", lambda: runs.append(text))
    if text == "wait":
        await ctx.awakeable(type_hint=str)[1]
    if text.startswith("fail with "):
        raise stet.TerminalError("declined", int(text[-3:]))
    return Done(text)


@mail.handler()
async def deliver(ctx: stet.Context, text: str) -> Done:
    return await _work(ctx, text)


@cart.handler()
async def add(ctx: stet.ObjectContext, text: str) -> Done:
    return await _work(ctx, text)


@order.main()
async def fulfil(ctx: stet.WorkflowContext, text: str) -> Done:
    return await _work(ctx, text)


@mail.handler()
async def forward(ctx: stet.Context, text: str) -> Done:
    return await ctx.workflow_call(fulfil, text, text)
