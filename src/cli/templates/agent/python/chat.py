"""The agent. Each conversation is an object of a tenant, with one stream that its pages follow.

Its key names its user, as in `users/ada/7`, so only that user's token reaches it.
"""

import asyncio
import json
from dataclasses import asdict, dataclass
from datetime import datetime, timedelta
from typing import Literal

import stet

import orders
from events import Approval, Decision, End, Event, Outcome, Question, Start, Text
from model import Message, ToolCall, ask_model, estimate_tokens

QUESTION_CHARACTERS_MAX = 2_000
# The model sees only the latest messages, so a long conversation does not cost ever more.
HISTORY_MESSAGES_MAX = 20
# A model that keeps calling tools gets this many requests in a turn.
REQUESTS_MAX = 5

# Tenants take fair turns at the model, and each has a budget. A busy model holds all back.
model = stet.limit(
    "model",
    concurrency=20,
    each=stet.Rule(
        concurrency=3, budget=stet.Budget(100_000, "tokens", per="month"), when_spent="refuse"
    ),
)


@dataclass(frozen=True)
class Turn:
    """The turn that is being answered. Its text is in the stream, after `offset`."""

    id: str
    invocation: str
    offset: str


TITLE = stet.State("title", str)
TOUCHED = stet.State("touched", float)
HISTORY = stet.State("history", list[Message])
TURN = stet.State("turn", Turn)

chat = stet.VirtualObject(
    "Chat", index=[TITLE, TOUCHED], expires_after=timedelta(days=30), on_expiry="forget"
)


@chat.handler(kind="shared")
async def watch(ctx: stet.ObjectSharedContext) -> stet.SharedStream:
    """Returns an address at which a page follows this conversation, for 15 minutes."""
    return await events_of(ctx).share(expires_in=timedelta(minutes=15))


@chat.handler(kind="shared")
async def ask(ctx: stet.ObjectSharedContext, text: str) -> None:
    """Shows a question at once. Its answer waits for the earlier ones."""
    if not text.strip() or len(text) > QUESTION_CHARACTERS_MAX:
        message = f"A question needs 1 to {QUESTION_CHARACTERS_MAX} characters."
        raise stet.TerminalError(message, 400)
    question = Question(str(ctx.uuid()), text)
    await events_of(ctx).append(question)
    ctx.object_send(answer, ctx.key(), question)
    # `tidy` ends a stopped or killed turn. It is sent here, since a kill also ends what `answer`
    # has sent.
    ctx.object_send(tidy, ctx.key(), None)


@chat.handler(kind="shared")
async def stop(ctx: stet.ObjectSharedContext, id: str) -> None:
    """Stops this turn, if it is still being answered."""
    turn = await ctx.get(TURN)
    if turn and turn.id == id:
        ctx.cancel_invocation(turn.invocation)


@chat.handler(ingress_private=True)
async def answer(ctx: stet.ObjectContext, question: Question) -> None:
    # If this question was queued before the last turn's `tidy`, it ends that turn itself.
    await end_turn(ctx, "stopped")

    events = events_of(ctx)
    end = await events.create(ttl=timedelta(days=31), max_bytes=2_000_000)
    ctx.set(TURN, Turn(question.id, ctx.request().id, end.offset))
    ctx.set(TITLE, await ctx.get(TITLE) or question.text[:60])
    ctx.set(TOUCHED, await ctx.time())
    history = await remember(ctx, Message("user", question.text))
    await events.append(Start(question.id))
    try:
        # After a stop, the block can do nothing more, even if `gather` has caught the error.
        async with ctx.stoppable() as stoppable:
            await converse(stoppable, history)
    except stet.CancelledError:
        raise
    except stet.TerminalError as error:
        if isinstance(error, stet.LimitError) and error.budget:
            await end_turn(ctx, "refused", error.budget.resets_at)
        elif isinstance(error, stet.ProviderError) and error.kind == "hopeless":
            # In the history, this question would make the model reject all later ones too.
            ctx.set(HISTORY, history[:-1])
            await end_turn(ctx, "rejected")
        else:
            await end_turn(ctx, "failed")
        raise
    await end_turn(ctx, "answered")


@chat.handler(ingress_private=True)
async def tidy(ctx: stet.ObjectContext) -> None:
    await end_turn(ctx, "stopped")


@chat.handler(kind="shared", ingress_private=True)
async def refund(ctx: stet.ObjectSharedContext, order: int) -> None:
    """Waits for a manager. It is shared, so the conversation goes on meanwhile."""
    events, id = events_of(ctx), str(ctx.uuid())
    choice = await ctx.approval(
        f"Refund order {order}?",
        Literal["Approve", "Decline"],
        timeout=timedelta(days=1),
        # Whoever has a link can use it, so the user who asks sees only the title.
        show=lambda it: events.append(Approval(id, it.title)),
        send=lambda it: mail_manager(ctx.tenant, it.title, dict(it.links.items())),
    )
    if choice == "Approve":
        # A step may run twice, so give your payment provider `id` as its idempotency key.
        await ctx.step("refund", orders.refund, ctx.tenant, order)
    outcomes = {"Approve": "was refunded", "Decline": "was declined"}
    text = f"Order {order} {outcomes[choice] if choice else 'was not approved in time'}."
    ctx.object_send(note, ctx.key(), text)
    await events.append(Decision(id, text))


@chat.handler(ingress_private=True)
async def note(ctx: stet.ObjectContext, text: str) -> None:
    """Tells the model what has happened outside of a turn."""
    await remember(ctx, Message("system", text))


@chat.handler(ingress_private=True)
async def forget(ctx: stet.ObjectContext) -> None:
    await events_of(ctx).delete()


async def converse(ctx: stet.ObjectContext, history: list[Message]) -> None:
    """Asks the model, and runs its tools in parallel, until it has answered without any."""
    messages = [asdict(message) for message in history]
    for _ in range(REQUESTS_MAX):
        reply = await events_of(ctx).run(
            "ask the model",
            ask_model,
            messages,
            limit=model,
            cost={"tokens": estimate_tokens(messages)},
            used=lambda reply: {"tokens": reply.tokens},
            keep=True,
            max_attempts=3,
        )
        if not reply.calls:
            return
        tools = [run_tool(ctx, call) for call in reply.calls]
        results = await asyncio.gather(*tools, return_exceptions=True)
        messages.append(reply.message())
        for call, result in zip(reply.calls, results, strict=True):
            messages.append({"role": "tool", "tool_call_id": call.id, "content": str(result)})
    raise stet.TerminalError(f"The model still calls tools after {REQUESTS_MAX} requests.")


async def run_tool(ctx: stet.ObjectContext, call: ToolCall) -> str:
    """Returns a text for the model. The model reads the message of an error too."""
    order = json.loads(call.input).get("order")
    if type(order) is not int:
        raise stet.TerminalError("The order must be a whole number.")
    if call.name == "find_order":
        return await ctx.step(f"find order {order}", orders.find, ctx.tenant, order, max_attempts=3)
    if call.name != "refund":
        raise stet.TerminalError(f"There is no tool {call.name}.")
    ctx.object_send(refund, ctx.key(), order)
    return f"A manager has to approve the refund of order {order}."


def mail_manager(tenant: str, title: str, links: dict[str, str]) -> None:
    """A STAND-IN: replace it with a mail to the tenant's manager."""
    choices = "".join(f"\n  {choice}: {link}" for choice, link in links.items())
    print(f"To the manager of {tenant}: {title}{choices}", flush=True)


def events_of(ctx: stet.ObjectContext | stet.ObjectSharedContext) -> stet.Stream[Event]:
    """A user's token reads the streams that begin like its keys, so the key comes first."""
    return ctx.stream(ctx.key(), Event)


async def end_turn(
    ctx: stet.ObjectContext, outcome: Outcome, resets_at: datetime | None = None
) -> None:
    """Ends the open turn, if there is one. The history gets the text that pages have shown."""
    turn = await ctx.get(TURN)
    if turn is None:
        return
    history = await ctx.get(HISTORY) or []
    events = await events_of(ctx).messages(turn.offset, or_none=True)
    content = "".join(event.text for event in events if isinstance(event, Text))
    # Nothing is awaited until the end is appended, so a late stop cannot end the turn twice.
    if content:
        ctx.set(HISTORY, [*history, Message("assistant", content)])
    ctx.clear(TURN)
    await events_of(ctx).append(End(turn.id, outcome, resets_at))


async def remember(ctx: stet.ObjectContext, message: Message) -> list[Message]:
    history = [*(await ctx.get(HISTORY) or []), message][-HISTORY_MESSAGES_MAX:]
    ctx.set(HISTORY, history)
    return history
