"""Handlers that are written with the library, in a test server."""

import asyncio
import enum
import json
import logging
import threading
from collections.abc import Awaitable, Callable
from datetime import timedelta
from queue import Queue
from types import SimpleNamespace
from typing import Any, Literal

import pytest
import restate
import stet
from stet._draft_writer import DraftWriter
from stet.testing import Server, StetError

import shop
from services import (
    HOUR,
    WAIT,
    Order,
    Turn,
    agent,
    count,
    journal_of,
    order,
    paid,
    play,
    post,
    run_script,
    single,
    turns,
    users,
    write,
)


async def failure_of(awaitable: Awaitable[object]) -> str:
    try:
        await awaitable
    except (restate.TerminalError, TypeError) as error:
        return str(error)
    return "no failure"


def test_a_step_is_charged_what_it_used_until_its_budget_refuses(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        await ctx.step(
            "first", lambda: 700, limit=paid, cost={"tokens": 400}, used=lambda n: {"tokens": n}
        )
        with pytest.raises(stet.LimitError) as refusal:
            await ctx.step("second", lambda: 1, limit=paid, cost={"tokens": 400})
        return [refusal.value.budget, await ctx.budget(paid, "tokens")]

    budgets = play(stet_server, script).result()

    now = stet_server.now()
    month = f"{now.year + now.month // 12}-{now.month % 12 + 1:02}"
    budget = {"level": "paid/acme", "unit": "tokens", "amount": 1_000, "left": 300, "per": "month"}
    assert budgets == [{**budget, "resets_at": f"{month}-01T00:00:00+00:00"}] * 2


def test_a_refusal_hides_the_remainder_of_a_shared_budget(stet_server: Server) -> None:
    stet_server.set_rules({"paid": {"budgets": ["777tokens/1mo"], "when_spent": "refuse"}})

    async def script(ctx: stet.ObjectContext) -> None:
        for name in ("first", "second"):
            await ctx.step(name, lambda: 1, limit=paid, cost={"tokens": 400})

    with pytest.raises(
        StetError, match=r'^429: The budget of the limit "paid" is spent until \S+$'
    ):
        play(stet_server, script).result()


def test_a_permit_returns_after_any_failure(stet_server: Server) -> None:
    def fail() -> None:
        raise restate.TerminalError("no")

    async def script(ctx: stet.ObjectContext) -> object:
        failures = [
            await failure_of(ctx.step("fails", fail, limit=single)),
            await failure_of(ctx.step("untyped", lambda: Turn("a"), limit=single)),
        ]
        await ctx.step("next", lambda: 1, limit=single)
        answer = await ctx.step(
            "unread",
            lambda: "x",
            limit=paid,
            cost={"tokens": 400},
            used=lambda x: {"tokens": int(x)},
        )
        budget = await ctx.budget(paid, "tokens")
        return [*failures, answer, budget and budget.left]

    failed, untyped, *rest = play(stet_server, script).result()

    assert (failed, rest) == ("no", ["x", 600])
    assert "needs a return annotation" in untyped


def test_a_key_is_hashed_as_stet_hashes_it(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        await ctx.step("mail", lambda: 1, limit=users.of(ctx.tenant, "../beta/äda"))
        ours = await ctx.budget(users.of(ctx.tenant, "../beta/äda"), "calls")
        await ctx.step("mail", lambda: 1, limit=users.of(ctx.tenant, "ä d"))
        query = json.dumps({"limit": "users/acme/ä d"}).encode()
        theirs = json.loads(await ctx.generic_call("stet.limits", "budgets", query))
        return [ours and ours.level.count("/"), ours and ours.left, theirs["budgets"][0]["left"]]

    assert play(stet_server, script).result() == [2, 4, 4]


def test_a_key_that_looks_like_a_hash_counts_alone(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        named = users.of(ctx.tenant, "ö@example.com")
        level = await ctx.budget(named, "calls")
        assert level is not None
        await ctx.step("mail", lambda: 1, limit=users.of(ctx.tenant, level.level.split("/")[-1]))
        after = await ctx.budget(named, "calls")
        return after and after.left

    assert play(stet_server, script).result() == 5


@pytest.mark.parametrize("retries", [{}, {"max_attempts": 2}], ids=["attempt", "recorded"])
def test_a_429_holds_all_tenants_back(stet_server: Server, retries: dict[str, Any]) -> None:
    class BusyError(Exception):
        response = SimpleNamespace(status_code=429, headers={"retry-after": "600"})

    starts: list[str] = []

    async def ask(tenant: str) -> None:
        starts.append(tenant)
        if len(starts) == 1:
            raise BusyError

    async def script(ctx: stet.ObjectContext) -> None:
        await ctx.step("ask", ask, ctx.tenant, limit=single, **retries)

    stet_server.set_rules({"single": {"concurrency": 5, "back_off_on": ["PROVIDER_BUSY"]}})
    first = play(stet_server, script, "first")
    stet_server.advance(timedelta(seconds=1))
    second = play(stet_server, script, "second")
    stet_server.advance(timedelta(seconds=1))
    assert starts == ["first"]
    stet_server.advance(timedelta(minutes=8))
    assert (second.result(), starts) == (None, ["first", "second"])

    stet_server.advance(timedelta(minutes=5))

    assert (first.result(), second.result(), len(starts)) == (None, None, 3)


def test_operations_write_the_entries_of_the_typescript_library(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> None:
        await ctx.stream("a").run("write", shop.ask_model, "a", limit=single)
        await ctx.approval("Well?", ["Yes", "No"], timeout=HOUR, send=lambda _: None)

    call = play(stet_server, script)
    stet_server.advance(timedelta(minutes=1))

    assert journal_of(stet_server, call.id) == [
        "Input",
        "acquire ['limit', 'cost', 'free_on_backoff']",
        "open []",
        "Run write",
        "commit ['draft', 'messages']",
        "release ['permit']",
        *["resolve ['awakeable', 'expires_in', 'title', 'value', 'button']"] * 2,
        "Sleep",
        "Run send the approval",
    ]


def test_each_try_of_a_streamed_step_asks_for_a_later_draft(
    stet_server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    starts: list[int] = []
    begin = DraftWriter.begin

    async def fail_once(writer: DraftWriter, path: str, headers: dict[str, str]) -> str:
        starts.append(int(headers["stet-attempt-start"]))
        if len(starts) == 1:
            raise ConnectionError("the proxy has hung up")
        return await begin(writer, path, headers)

    async def script(ctx: stet.ObjectContext) -> None:
        await ctx.stream("a").run("write", shop.ask_model, "a", max_attempts=2)

    monkeypatch.setattr(DraftWriter, "begin", fail_once)
    call = play(stet_server, script)
    stet_server.advance(timedelta(minutes=1))

    assert call.result() is None
    assert starts[0] < starts[1]


def test_steps_run_at_the_same_time(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        barrier = asyncio.Barrier(3)

        async def meet(*_: object) -> bool:
            return await barrier.wait() >= 0

        nested = asyncio.gather(asyncio.gather(ctx.step("b", meet), ctx.step("c", meet)))
        return await asyncio.gather(ctx.stream("a").run("a", meet), nested)

    assert play(stet_server, script).result() == [True, [[True, True]]]


def test_parallel_steps_replay_after_a_crash_at_any_entry(stet_server: Server) -> None:
    async def write_slowly(draft: stet.Draft[str], ms: int) -> Turn:
        draft.append("a")
        await asyncio.sleep(ms / 1_000)
        draft.append(str(ms))
        return Turn(str(ms))

    async def chain(ctx: stet.ObjectContext, ms: int) -> str:
        stream = ctx.stream(f"part/{ms}")
        turn = await stream.run(f"write {ms}", write_slowly, ms, limit=paid, cost={"tokens": 1})
        return await ctx.step(f"then {ms}", lambda: turn.text + "!")

    async def script(ctx: stet.ObjectContext) -> object:
        """The later step ends first. The end of an attempt must not pass for a result."""
        return await asyncio.gather(chain(ctx, 30), chain(ctx, 0), return_exceptions=True)

    runs = []

    def scenario() -> None:
        runs.append(play(stet_server, script).result())
        assert stet_server.tenant("acme").messages("part/30") == ["a", "30"]

    stet_server.every_crash(scenario)

    assert len(runs) > 16
    assert runs == [["30!", "0!"]] * len(runs)


def test_a_cancellation_ends_the_request_and_all_steps_clean_up(stet_server: Server) -> None:
    request_ended, handler_may_end = threading.Event(), threading.Event()

    async def stall(draft: stet.Draft[str]) -> None:
        draft.append("half")
        try:
            await asyncio.Event().wait()
        finally:
            request_ended.set()

    async def script(ctx: stet.ObjectContext) -> object:
        streams = [ctx.stream("running"), ctx.stream("waiting")]
        steps = [stream.run("ask", stall, limit=single, keep=True) for stream in streams]
        ends = await asyncio.gather(*steps, return_exceptions=True)
        await ctx.step("the slot is free", handler_may_end.wait, WAIT, limit=single)
        kept = await asyncio.gather(*(stream.messages() for stream in streams))
        return [[isinstance(end, stet.CancelledError) for end in ends], kept]

    call = play(stet_server, script)
    assert next(stet_server.tenant("acme").follow("running")) == ["half"]

    call.cancel()

    assert request_ended.wait(WAIT)
    handler_may_end.set()
    assert call.result() == [[True, True], [["half"], []]]


def test_a_request_ends_with_its_attempt(stet_server: Server) -> None:
    began, ended = threading.Event(), threading.Event()

    async def stall() -> None:
        began.set()
        try:
            await asyncio.Event().wait()
        finally:
            ended.set()

    call = play(stet_server, lambda ctx: ctx.step("ask", stall))
    assert began.wait(WAIT)

    call.kill()

    assert ended.wait(WAIT)


def test_a_retry_retracts_the_messages_of_the_failed_run_and_logs_go_on(
    stet_server: Server, caplog: pytest.LogCaptureFixture
) -> None:
    logger = logging.getLogger("handler")
    logger.addFilter(restate.RestateLoggingFilter())
    runs = iter(["wrong", "right"])

    async def flaky(draft: stet.Draft[str]) -> None:
        word = next(runs)
        draft.append(word)
        await draft.flush()
        assert word == "right"

    async def script(ctx: stet.ObjectContext) -> None:
        await ctx.stream("a").run("ask", flaky)
        logger.warning("The replay has ended")
        ctx.stream("a").close()

    play(stet_server, script)

    assert list(stet_server.tenant("acme").follow("a"))[-1] == ["right"]
    assert "The replay has ended" in caplog.messages


def test_a_message_that_stet_refuses_fails_its_step_once(stet_server: Server) -> None:
    runs = []

    async def flood(draft: stet.Draft[str]) -> None:
        runs.append(1)
        draft.append("x" * 5_000_000)
        await asyncio.Event().wait()

    failure = play(stet_server, lambda ctx: failure_of(ctx.stream("a").run("ask", flood))).result()

    assert (failure[:22], runs) == ("Stet refuses the step:", [1])


def test_a_plain_def_that_appends_fails_its_step_once(stet_server: Server) -> None:
    runs = []

    def ask(draft: stet.Draft[str]) -> Any:
        runs.append(1)
        draft.append("paid for")

    failure = play(stet_server, lambda ctx: failure_of(ctx.stream("a").run("ask", ask))).result()

    assert failure.endswith("make the step's function async")
    assert runs == [1]


def test_misuses_say_what_is_wrong(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        async def inside(use: Callable[[], Awaitable[object]]) -> str:
            try:
                await use()
            except TypeError as error:
                return str(error)
            return "no failure"

        late = stet.limit("late", concurrency=1)
        unset: Any = None
        in_pool = asyncio.get_running_loop().run_in_executor
        return [
            await ctx.step("a", inside, lambda: ctx.stream("a").append("a")),
            await ctx.step("a", inside, lambda: ctx.sleep(HOUR)),
            await ctx.step("a", inside, lambda: ctx.step("b", lambda: 1)),
            await ctx.step("a", inside, lambda: asyncio.to_thread(ctx.get, turns)),
            await ctx.step("a", inside, lambda: in_pool(None, ctx.clear, turns)),
            await failure_of(ctx.step("a", lambda: 1, limit=late)),
            await failure_of(ctx.step("a", lambda: 1, limit=paid)),
            await failure_of(ctx.step("a", lambda: 1, limit=unset)),
            await inside(lambda: ctx.list(agent, sort=shop.title)),
        ]

    assert [message[:47] for message in play(stet_server, script).result()] == [
        "stream.append cannot be used inside a step. A r",
        "context.sleep cannot be used inside a step. A r",
        "A step cannot be used inside a step. A replay s",
        "context.get cannot be used inside a step. A rep",
        "context.clear cannot be used inside a step. A r",
        "No service carries the rules of the limit late.",
        "cost must have the units of the limit paid: tok",
        "A step has None for limit. Give it a value, or ",
        "The index of Agent has no field title",
    ]


def test_an_approval_returns_the_first_choice_and_is_sent_once(stet_server: Server) -> None:
    class Answer(enum.StrEnum):
        YES = "Yes"
        NO = "No"

    requests: Queue[stet.ApprovalRequest[Answer]] = Queue()

    async def script(ctx: stet.ObjectContext) -> bool:
        choice = await ctx.approval(
            "Refund?",
            Answer,
            timeout=24 * HOUR,
            send=requests.put,
            show=lambda request: ctx.stream("shown").append(request.links[Answer.NO]),
        )
        return choice is Answer.NO

    call = play(stet_server, script)
    yes, no = requests.get(timeout=WAIT).links.values()
    stet_server.advance(HOUR)

    assert [post(no), call.result(), post(yes)] == [200, True, 409]
    assert (requests.qsize(), stet_server.tenant("acme").messages("shown")) == (0, [no])


def test_an_approval_offers_all_choices_of_a_union(stet_server: Server) -> None:
    requests: Queue[stet.ApprovalRequest[Any]] = Queue()
    choices: Any = Literal["Yes"] | Literal["No"]

    play(stet_server, lambda ctx: ctx.approval("Well?", choices, timeout=HOUR, send=requests.put))

    assert list(requests.get(timeout=WAIT).links) == ["Yes", "No"]


def test_approvals_and_callbacks_return_none_after_their_timeout(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        return await asyncio.gather(
            ctx.approval("Refund?", Literal["Yes"], timeout=24 * HOUR, send=lambda _: None),
            ctx.callback(int, timeout=HOUR, send=lambda _: None),
        )

    call = play(stet_server, script)
    stet_server.advance(25 * HOUR)

    assert call.result() == [None, None]


def test_an_approval_that_has_timed_out_takes_no_answer(stet_server: Server) -> None:
    requests: Queue[stet.ApprovalRequest[str]] = Queue()

    async def script(ctx: stet.ObjectContext) -> object:
        return [await ctx.approval("Well?", ["Yes"], timeout=HOUR, send=requests.put) for _ in "12"]

    call = play(stet_server, script)
    first = requests.get(timeout=WAIT).links["Yes"]
    stet_server.advance("next-timer")
    second = requests.get(timeout=WAIT).links["Yes"]

    assert [post(first), post(second), call.result()] == [401, 200, [None, "Yes"]]


def test_an_approval_is_taken_after_a_caught_cancellation(stet_server: Server) -> None:
    requests: Queue[stet.ApprovalRequest[str]] = Queue()

    async def script(ctx: stet.ObjectContext) -> object:
        await failure_of(ctx.approval("Ship?", ["Yes"], timeout=HOUR, send=requests.put))
        return await ctx.approval("Refund?", ["Yes"], timeout=HOUR, send=requests.put)

    call = play(stet_server, script)
    ship = requests.get(timeout=WAIT).links["Yes"]
    stet_server.advance(HOUR / 4)
    call.cancel()
    refund = requests.get(timeout=WAIT).links["Yes"]
    stet_server.advance(HOUR / 4)

    assert [post(ship), post(refund)] == [409, 200]
    assert call.result() == "Yes"


def test_a_callback_reads_its_body(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        def receive(body: str) -> Awaitable[Turn | None]:
            return ctx.callback(Turn, timeout=HOUR, send=lambda url: post(url, body))

        return [await receive('{"text": "a"}') == Turn("a"), await failure_of(receive("{}"))]

    wrong = "The body of the callback is wrong: $.text is missing"
    assert play(stet_server, script).result() == [True, wrong]


def test_state_and_lists_have_their_types_and_their_tenant(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        ctx.set(turns, [Turn("a"), Turn("b")])
        found = await ctx.list(agent, where=[count.gte(2), count.lt(3)], sort=count)
        none = await ctx.list(agent, where=[count.gt(2)])
        is_typed = await ctx.get(turns) == [Turn("a"), Turn("b")]
        ctx.clear(turns)
        listed = [[each.key, each[count]] for each in found.objects]
        return [listed, none.objects, is_typed, await ctx.get(turns)]

    async def other(ctx: stet.ObjectContext) -> None:
        ctx.set(turns, [Turn("c"), Turn("d")])

    play(stet_server, other, "globex").result()

    assert play(stet_server, script).result() == [[["acme", 2]], [], True, None]


def test_no_step_state_or_message_changes_its_class(stet_server: Server) -> None:
    class Aside(Turn): ...

    runs = []

    async def speak() -> Turn:
        runs.append("speak")
        return Aside("a")

    async def stream(draft: stet.Draft[Turn]) -> None:
        runs.append("stream")
        draft.append(Aside("a"))

    async def script(ctx: stet.ObjectContext) -> object:
        asides: list[Turn] = [Aside("a")]
        with pytest.raises(TypeError, match=r"The state turns cannot be recorded: \$\[0\] has"):
            ctx.set(turns, asides)
        with pytest.raises(TypeError, match="A message of the stream a cannot be recorded"):
            ctx.stream("a", Turn).append(Aside("a"))
        ctx.set("title", 7)
        with pytest.raises(ValueError, match=r"The state title is wrong: \$ must have the type"):
            await ctx.get(shop.title)
        return [
            await failure_of(ctx.step("speak", speak)),
            await failure_of(ctx.stream("a", Turn).run("stream", stream)),
        ]

    async def reporting(ctx: stet.ObjectContext) -> object:
        try:
            return await script(ctx)
        except (AssertionError, pytest.fail.Exception) as error:
            raise restate.TerminalError(str(error)) from error

    problem = "cannot be recorded: $ has the type Aside, and would be read back as Turn"
    assert [each.split(". ")[0] for each in play(stet_server, reporting).result()] == [
        f'The result of the step "speak" {problem}',
        f"A message of the stream a {problem}",
    ]
    assert runs == ["speak", "stream"]


def test_each_call_of_a_stream(stet_server: Server) -> None:
    async def script(ctx: stet.ObjectContext) -> object:
        stream = ctx.stream("a", Turn)
        await stream.create(ttl=HOUR, max_bytes=100_000)
        first = await stream.append(Turn("a"))
        stream.append(Turn("b"), Turn("c"))
        shared = await stream.share(expires_in=HOUR)
        page = await stream.read(first.offset)
        rest = await stream.messages(first.offset)
        end = await stream.close()
        await stream.delete()
        is_typed = page.messages == rest == [Turn("b"), Turn("c")]
        is_refused = await failure_of(stream.messages(first.offset)) != "no failure"
        none = await stream.messages(first.offset, or_none=True)
        return [is_typed, end.closed, shared.url.removesuffix(shared.path), is_refused, none]

    assert play(stet_server, script).result() == [True, True, stet_server.ingress, True, []]
    with pytest.raises(StetError, match="404"):
        stet_server.tenant("acme").messages("a")


def test_inputs_results_and_messages_have_their_types(stet_server: Server) -> None:
    acme = stet_server.tenant("acme")
    wrong: Any = {"text": 7}

    assert acme.call(order, Order(orderId=7), key="7") == Order(orderId=7)
    assert acme.messages("orders", Order) == [Order(orderId=7)]
    with pytest.raises(StetError, match=r"400: The input is wrong: \$.text must have the type str"):
        acme.call(shop.answer, wrong, key="a")


def test_only_a_plain_service_takes_calls_without_a_tenant(stet_server: Server) -> None:
    assert (stet_server.call(write), stet_server.messages("plain")) == (1, ["a"])
    with pytest.raises(StetError, match="requires a scope"):
        stet_server.call(run_script, key="a")


def test_the_handlers_of_the_manual(stet_server: Server) -> None:
    acme = stet_server.tenant("acme")
    for text in ("Ada", "Alan", "Bob"):
        assert acme.call(shop.answer, shop.Question(text), key=text) == shop.Reply(len(text))
    refund = acme.send(shop.refund, 7)

    assert acme.call(shop.titles, "A") == ["Alan", "Ada"]
    assert acme.call(shop.compare, ["a b", "c"]) == [shop.Reply(3), shop.Reply(1)]
    assert (post(next(acme.follow("approvals"))[0]), refund.result()) == (200, True)
    budget = acme.budget(shop.model, "tokens")
    assert (budget and budget.left, len(acme.list(shop.chat).objects)) == (19_990, 3)
