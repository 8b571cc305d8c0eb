"""Each function that takes options names the known ones when it gets another."""

import asyncio
import functools
import inspect
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any

import pytest
import restate
import stet
from stet.testing import Server

from services import play, run_script

untyped: Any = stet
service, keyed = untyped.Service("Options"), untyped.VirtualObject("Options")
workflow = untyped.Workflow("Options")
client, blocking = untyped.Client(), untyped.SyncClient()

#: Each function has an option that its message has to name.
FUNCTIONS: list[tuple[Any, str]] = [
    (untyped.Service, "retry"),
    (untyped.VirtualObject, "index"),
    (untyped.Workflow, "scope"),
    (service.handler, "on_failure"),
    (keyed.handler, "kind"),
    (keyed.handler, "schedule"),
    (workflow.main, "workflow_retention"),
    (workflow.handler, "tool"),
    (untyped.task, "retry"),
    (untyped.metadata, "expires_after"),
    (untyped.handler_metadata, "tool"),
    (untyped.limit, "each_key"),
    (untyped.limit, "when_spent"),
    (untyped.Rule, "own_api_key"),
    (untyped.Rate, "burst"),
    (untyped.Budget, "per"),
    (untyped.Retry, "max_attempts"),
    (untyped.Schedule, "cron"),
    (untyped.Debounce, "max_wait"),
    (untyped.Batch, "max"),
    (untyped.Tool, "once"),
    (untyped.serve, "worker_name"),
    (untyped.asgi, "journal_value_codec"),
    (untyped.django_path, "route"),
    (untyped.create_token, "expires_in"),
    (untyped.Client, "tenant"),
    (untyped.SyncClient, "timeout"),
    *((each.call, "idempotency_key") for each in (client, blocking)),
    *((each.send, "at") for each in (client, blocking)),
    *((each.find, "key") for each in (client, blocking)),
]

METHODS: list[tuple[Callable[[Any], Any], str]] = [
    (lambda ctx: functools.partial(ctx.step, "a", dict), "max_attempts"),
    (lambda ctx: functools.partial(ctx.stream("a").run, "a", dict), "keep"),
    (lambda ctx: ctx.stream("a").create, "ttl"),
    (lambda ctx: ctx.stream("a").share, "access"),
    (lambda ctx: ctx.stream("a").messages, "or_none"),
    (lambda ctx: ctx.fan_out, "progress"),
    (lambda ctx: ctx.approval, "show"),
    (lambda ctx: ctx.callback, "timeout"),
    (lambda ctx: ctx.list, "where"),
    (lambda ctx: functools.partial(ctx.object_send, run_script, "a", None), "at"),
    (lambda ctx: functools.partial(ctx.object_call, run_script, "a", None), "idempotency_key"),
]


async def refusal_of(function: Any) -> str:
    try:
        if inspect.isawaitable(result := function(nope=1)):
            await result
    except TypeError as error:
        return str(error)
    return ""


def known_in(message: str) -> list[str]:
    return message.partition('has no option "nope". It takes ')[2].split(".")[0].split(", ")


@pytest.mark.parametrize(("function", "known"), FUNCTIONS)
def test_a_function_names_its_options(function: Any, known: str) -> None:
    assert known in known_in(asyncio.run(refusal_of(function)))


def test_the_context_names_its_options(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        return [await refusal_of(select(ctx)) for select, _ in METHODS]

    messages = play(stet_server, script).result()

    for message, (_, known) in zip(messages, METHODS, strict=True):
        assert known in known_in(message), message


def test_a_step_says_how_to_pass_keyword_arguments(stet_server: Server) -> None:
    async def notify(to: str, *, text: str) -> tuple[str, ...]:
        return to, text

    async def script(ctx: stet.ObjectContext) -> object:
        pair = await ctx.step("notify", functools.partial(notify, text="hi"), "ada")
        return [repr(pair), await refusal_of(functools.partial(ctx.step, "notify", notify, "ada"))]

    pair, message = play(stet_server, script).result()

    assert pair == "('ada', 'hi')"
    assert "functools.partial(function, nope=" in message


def test_a_result_that_cannot_be_recorded_names_its_cause(stet_server: Server) -> None:
    class Mail:
        pass

    def rows():  # type: ignore[no-untyped-def]
        return {"rows": [1, datetime.now(UTC)]}

    def create() -> Any:
        return Mail()

    async def script(ctx: stet.ObjectContext) -> object:
        messages = []
        for function in (lambda: Mail(), create, rows, lambda: (1, 2)):
            with pytest.raises(stet.TerminalError) as raised:
                await ctx.step("a", function)
            messages.append(raised.value.message)
        return messages

    model, typed, named, unnamed = messages = play(stet_server, script).result()

    assert all("The step has run" in it and "an id or nothing" in it for it in messages)
    assert "the type Mail" in model
    assert "the type Mail" in typed
    assert "the function rows needs a return annotation for a value of the type datetime" in named
    assert "lambda" not in named
    assert "a lambda cannot have" in unnamed
    assert "the type tuple" in unnamed


def test_a_handler_takes_one_input() -> None:
    for use in (blocking.send, blocking.call):
        with pytest.raises(TypeError, match="A handler takes one input, but got 2"):
            use(run_script, "a", "b", key="a")


def test_the_library_exports_what_a_job_needs_of_the_sdk() -> None:
    for name in ("TerminalError", "InvocationRetryPolicy", "RunOptions", "SendHandle", "Servable"):
        assert getattr(stet, name) is getattr(restate, name)
    for name in ("Serde", "BytesSerde", "JsonSerde"):
        assert getattr(stet, name) is getattr(restate.serde, name)
