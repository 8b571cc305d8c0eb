"""Real clients get their providers' errors in steps. TypeScript has the same tests."""

import asyncio
import contextlib
import importlib
import json
import re
import time
from collections.abc import Awaitable, Callable, Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import httpx2
import pytest
import stet
from provider_methods import METHODS, ask
from providers import CASES, Provider
from restate.exceptions import RetryableError, TerminalError
from stet._provider_errors import Classify, Payer, ProviderFailureError, sorting
from stet.testing import Call, Server, StetError

import shop
from services import hang, hung, last_failure, own_keys, paid, play, until

SECOND, MINUTE = timedelta(seconds=1), timedelta(minutes=1)
PAID: dict[str, Any] = {"limit": paid, "cost": {"tokens": 400}}
BOUNDED = {**PAID, "max_attempts": 3}


@pytest.fixture(scope="module")
def provider() -> Iterator[Provider]:
    with Provider() as server:
        yield server
        server.shutdown()


def failure(status: int, headers: dict[str, str]) -> Exception:
    request = httpx2.Request("POST", "http://crm.invalid")
    response = httpx2.Response(status, headers=headers)
    return httpx2.HTTPStatusError("slow down", request=request, response=response)


def raised_for(error: Exception, classify: Classify | None = None, has_cost: bool = False) -> Any:
    with pytest.raises(Exception, match=r"\w") as raised, sorting("ask", classify, has_cost):
        raise error
    return raised.value


@pytest.mark.parametrize("name", CASES)
def test_the_table(name: str, provider: Provider, caplog: pytest.LogCaptureFixture) -> None:
    case, api = CASES[name], name.split("-", maxsplit=1)[0]
    breaks, kind = case.get("breaks"), case["kind"]
    is_billed = case.get("isBilled", kind == "unknown")
    seconds = 0.1 if breaks == "silence" else 50
    errors: list[Exception] = []
    for client in [api, "httpx2"] if api == "openai" and breaks != "event" else [api]:
        with pytest.raises(Exception) as raised:  # noqa: PT011
            asyncio.run(provider.ask(name, client, case["status"] == 200, seconds))
        wrapper: Any = RuntimeError("The agent has failed")
        wrapper.__cause__, wrapper.status_code = raised.value, case["status"]
        errors += [raised.value, wrapper, ExceptionGroup("A task has failed", [wrapper])]

    for error in errors:
        caplog.clear()
        found = raised_for(error, has_cost=True)
        assert found.sorted.kind == kind
        if breaks is None:
            assert (found.sorted.status, found.sorted.code) == (case["status"], case.get("code"))
        if kind == "busy":
            assert found.sorted.delay_ms == case.get("delayMs")
        message = found.message_for(Payer("inv_1", None), is_repeat=False)
        assert "SECRET" not in message
        assert bool(re.search(r"PROVIDER_BUSY|\b429\b", message)) == (kind == "busy")
        assert ("stet.unbilled=inv_1.handler " in message) != is_billed
        assert "SECRET" in caplog.text or not isinstance(case.get("body"), dict)


# The clients warn of their experimental and their deprecated methods.
@pytest.mark.filterwarnings("ignore:(?s).*(experimental|deprecated)", "ignore::DeprecationWarning")
@pytest.mark.parametrize(("client", "path", "options"), METHODS)
def test_each_method(client: str, path: str, options: dict[str, Any], provider: Provider) -> None:
    api = client.replace("vertex", "google")
    for name, is_async in (("rate", True), ("key", True), ("rate", False), ("context", False)):
        case = CASES[f"{api}-{name}"]
        url = f"http://127.0.0.1:{provider.server_port}/{case['name']}"

        with pytest.raises(ProviderFailureError) as raised, sorting("ask", None, has_cost=True):
            asyncio.run(ask(client, path, options, url, is_async))

        found = raised.value.sorted
        expected = tuple(map(case.get, ("kind", "status", "code", "delayMs")))
        assert (found.kind, found.status, found.code, found.delay_ms) == expected


def test_an_interaction_that_is_refused_after_its_first_request_keeps_its_cost() -> None:
    errors = importlib.import_module("google.genai.errors")
    interrupted = errors.ContinuationInterruptedError("Interrupted", continuation_token="a")
    interrupted.__cause__ = errors.ClientError(429, {}, httpx2.Response(429))

    found = raised_for(interrupted).sorted

    assert (found.kind, found.is_billed) == ("busy", True)


@pytest.mark.parametrize(
    ("headers", "ms"),
    [
        ({"Retry-After": "20"}, 20_000),
        ({"retry-after": "0.25"}, 250),
        ({"retry-after": "1", "retry-after-ms": "80"}, 80),
        ({"retry-after": "Fri, 01 Jan 2027 00:00:09 GMT"}, 9_000),
        *(({"retry-after": text}, None) for text in ("soon", "-5", "nan", "inf", "1e300")),
        ({}, None),
    ],
)
def test_a_429_backs_off(
    headers: dict[str, str], ms: int | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(time, "time", datetime(2027, 1, 1, tzinfo=UTC).timestamp)
    wrapper = RuntimeError("the agent has failed")
    wrapper.__cause__ = failure(429, headers)

    raised = raised_for(wrapper)

    delay = "" if ms is None else f" retry-after-ms={ms}"
    first = f"PROVIDER_BUSY: the provider has answered 429{delay} stet.unbilled=inv_1.none "
    assert raised.message_for(Payer("inv_1", None), False).startswith(first)
    repeat = raised.message_for(Payer("inv_1", "p"), True)
    assert repeat.startswith("The provider is busy stet.unbilled=p ")


@pytest.mark.parametrize("api", ["openai", "anthropic", "google"])
def test_a_missing_key_needs_an_operator(
    api: str, provider: Provider, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("GOOGLE", "GEMINI"):
        monkeypatch.delenv(f"{name}_API_KEY", raising=False)
    monkeypatch.setattr(provider, "key", "")

    with pytest.raises(ProviderFailureError) as raised, sorting("ask", None, has_cost=True):
        asyncio.run(provider.ask("keyless", api))

    assert raised.value.sorted.kind == "operator"


def test_other_errors_pass_unchanged() -> None:
    circular = ValueError("order 429 not found")
    circular.__cause__ = circular
    decided = RetryableError("later")
    decided.__cause__ = failure(429, {})
    plain = [failure(status, {}) for status in (400, 401, 404, 500, 503)]

    for error in (circular, decided, httpx2.ReadError("lost"), TerminalError("no", 429), *plain):
        assert raised_for(error) is error


@pytest.mark.parametrize(
    ("classify", "kind", "ms"),
    [
        (lambda _: "hopeless", "hopeless", 2_000),
        (lambda _: ("busy", timedelta(days=1)), "busy", 3_600_000),
        *((it, "busy", 2_000) for it in (lambda _: None, lambda _: "bussy", json.loads)),
    ],
)
def test_a_function_sorts_first(classify: Classify, kind: str, ms: int) -> None:
    raised = raised_for(failure(429, {"retry-after": "2"}), classify)

    assert isinstance(raised, ProviderFailureError)
    assert (raised.sorted.kind, raised.sorted.delay_ms) == (kind, ms)


class Tenants:
    """Runs scripts while time stands still, and keeps what each has come to."""

    def __init__(self, server: Server, provider: Provider) -> None:
        self.server, self.provider = server, provider
        self.outcomes: dict[str, Any] = {}
        provider.sent.clear()
        server._post("time", stop=True)

    def play(
        self, tenant: str, script: Callable[[stet.ObjectContext], Awaitable[object]]
    ) -> Call[Any]:
        async def note(ctx: stet.ObjectContext) -> None:
            try:
                self.outcomes[tenant] = await script(ctx)
            except TerminalError as error:
                self.outcomes[tenant] = error

        return play(self.server, note, tenant)

    def ask(
        self, tenant: str, name: str = "", options: Any = BOUNDED, lasts: timedelta = 999 * MINUTE
    ) -> None:
        """Lets a tenant ask a provider that fails with a case for a time."""
        end = self.server.now() + lasts
        self.provider.answers[tenant] = lambda: name if self.server.now() < end else ""
        api = name.split("-", maxsplit=1)[0] or "openai"
        self.play(tenant, lambda ctx: ctx.step("ask", self.provider.ask, tenant, api, **options))

    def outcome(self, tenant: str, within: timedelta = timedelta()) -> Any:
        """Waits for a tenant's outcome, and lets at most this much of the server's time pass."""
        for _ in range(20 if within else 0):
            if tenant not in self.outcomes:
                self.server.advance(within / 20)
        until(lambda: tenant in self.outcomes)
        return self.outcomes[tenant]

    def is_served(self, tenant: str, options: Any = BOUNDED) -> bool:
        """Asks for a tenant, whose answer has to come while time stands still."""
        self.ask(tenant, "", options)
        return bool(self.outcome(tenant) == "answer")

    def expect_usage(self, tenant: str, sent: int, tokens: int, limit: Any = paid) -> None:
        """Waits until the tenant has sent this many requests, and has spent these tokens."""

        def is_reached() -> bool:
            count = self.provider.sent[tenant]
            budget = self.server.tenant(tenant).budget(limit, "tokens")
            return budget is not None and (count, budget.amount - budget.left) == (sent, tokens)

        until(is_reached)


@pytest.fixture
def tenants(stet_server: Server, provider: Provider) -> Iterator[Tenants]:
    yield Tenants(stet_server, provider)
    stet_server._post("time", run=True)


def test_a_prompt_above_the_quota_is_sent_once(tenants: Tenants) -> None:
    tenants.ask("large", "openai-above-quota")

    error = tenants.outcome("large")
    assert isinstance(error, stet.ProviderError)
    assert (error.kind, error.status, error.status_code) == ("hopeless", 429, 400)
    assert error.provider_code == "rate_limit_exceeded"
    assert not re.search("SECRET|unbilled", error.message)
    assert tenants.is_served("other")
    tenants.expect_usage("large", 1, 0)


@pytest.mark.parametrize("options", [BOUNDED, PAID])
def test_a_step_waits_alone_for_a_delay_of_a_day(tenants: Tenants, options: object) -> None:
    tenants.ask("day", "azure-day", options)
    tenants.expect_usage("day", 1, 0)
    tenants.ask("first")
    tenants.server.advance(SECOND)
    assert not tenants.provider.sent["first"]

    assert tenants.outcome("first", MINUTE) == "answer"
    tenants.server.advance(58 * MINUTE)
    tenants.expect_usage("day", 1, 0)

    for _ in range(40):
        if tenants.provider.sent["day"] == 1:
            tenants.server.advance(SECOND * 4)
    tenants.expect_usage("day", 2, 0)
    assert tenants.is_served("second")


def test_a_key_of_its_own_holds_back_only_its_tenant(tenants: Tenants) -> None:
    options = {**BOUNDED, "limit": own_keys}
    tenants.ask("own", "azure-day", options)
    tenants.expect_usage("own", 1, 0, own_keys)
    tenants.ask("same", "", {**options, "limit": own_keys.of("own")})

    assert tenants.is_served("other", options)
    assert not tenants.provider.sent["same"]
    assert tenants.outcome("same", MINUTE) == "answer"


def test_a_429_of_a_crm_concerns_no_permit_beside_its_step(tenants: Tenants) -> None:
    failures = [failure(429, {"retry-after": "600"})]

    async def look_up() -> str:
        if failures:
            raise failures.pop()
        return "found"

    async def script(ctx: stet.ObjectContext) -> str:
        await ctx.generic_call("stet.limits", "acquire", b'{"limit":"paid/crm"}')
        return await ctx.step("look up", look_up)

    last_failure(tenants.server, tenants.play("crm", script).id, "PROVIDER_BUSY")

    assert tenants.is_served("other")
    assert tenants.outcome("crm", 20 * MINUTE) == "found"


def test_two_refused_steps_of_one_attempt_cost_nothing(tenants: Tenants) -> None:
    async def refuse() -> None:
        tenants.provider.sent["twins"] += 1
        raise failure(429, {"retry-after": "3600"})

    async def script(ctx: stet.ObjectContext) -> object:
        async def slow() -> None:
            await asyncio.sleep(0.3)
            await refuse()

        return await asyncio.gather(ctx.step("a", slow, **PAID), ctx.step("b", slow, **PAID))

    tenants.play("twins", script)

    tenants.expect_usage("twins", 2, 0)


def test_a_step_waits_as_asked_though_another_has_failed_first(tenants: Tenants) -> None:
    async def fail() -> None:
        raise ValueError("first")

    async def refuse() -> None:
        await asyncio.sleep(0.1)
        tenants.provider.sent["pair"] += 1
        raise failure(429, {"retry-after": "3600"})

    async def script(ctx: stet.ObjectContext) -> object:
        return await asyncio.gather(ctx.step("a", fail), ctx.step("b", refuse))

    call = tenants.play("pair", script)

    last_failure(tenants.server, call.id, "retry-after-ms=3600000")
    assert tenants.provider.sent["pair"] == 1


@pytest.mark.parametrize(
    ("name", "kind", "duration"),
    [("azure-day", "busy", MINUTE), ("openai-server", "unknown", SECOND / 1_000)],
)
def test_a_step_ends_after_its_max_duration(
    tenants: Tenants, name: str, kind: str, duration: timedelta
) -> None:
    tenants.ask("brief", name, {**PAID, "max_duration": duration})

    assert tenants.outcome("brief", SECOND).kind == kind


def test_a_refused_connection_costs_nothing(tenants: Tenants) -> None:
    with Provider() as gone:
        gone.shutdown()
    options = {**PAID, "max_attempts": 2}
    tenants.play("down", lambda ctx: ctx.step("ask", gone.ask, "down", "openai", **options))

    assert tenants.outcome("down", 40 * SECOND).kind == "unknown"
    tenants.expect_usage("down", 0, 0)


def test_an_answer_that_a_filter_has_stopped_is_paid_once(tenants: Tenants) -> None:
    async def parse() -> None:
        raise importlib.import_module("openai").ContentFilterFinishReasonError

    tenants.play("filtered", lambda ctx: ctx.step("ask", parse, **PAID))

    error = tenants.outcome("filtered")
    assert (error.kind, error.provider_code) == ("hopeless", "content_filter")
    tenants.expect_usage("filtered", 0, 400)


def test_a_function_that_uses_the_context_is_paid_once(tenants: Tenants) -> None:
    tenants.play("inside", lambda ctx: ctx.step("ask", lambda: ctx.sleep(SECOND), **PAID))

    assert "context.sleep cannot be used inside a step" in tenants.outcome("inside").message
    tenants.expect_usage("inside", 0, 400)


def test_no_credit_ends_the_attempts_or_waits_for_the_operator(tenants: Tenants) -> None:
    tenants.ask("broke", "openai-no-credit")
    tenants.expect_usage("broke", 1, 0)
    assert tenants.is_served("other")
    assert tenants.outcome("broke", 20 * SECOND).kind == "operator"
    tenants.expect_usage("broke", 3, 0)

    tenants.ask("job", "openai-no-credit", PAID, SECOND / 100)
    tenants.expect_usage("job", 1, 0)
    assert tenants.outcome("job", 20 * SECOND) == "answer"
    tenants.expect_usage("job", tenants.provider.sent["job"], 400)


@pytest.mark.parametrize(
    ("name", "tokens"),
    [
        *(("anthropic-overload", 100), ("openai-overload", 100)),
        *(("openai-server", 300), ("google-lost", 300)),
    ],
)
def test_a_step_outlasts_20_seconds(tenants: Tenants, name: str, tokens: int) -> None:
    # The first use of a client takes seconds, for which the server would let its time run.
    asyncio.run(tenants.provider.ask("warm-up", name.split("-", maxsplit=1)[0]))
    tenants.ask("acme", name, {**BOUNDED, "cost": {"tokens": 100}}, 20 * SECOND)

    assert tenants.outcome("acme", 40 * SECOND) == "answer"
    tenants.expect_usage("acme", tenants.provider.sent["acme"], tokens)


def test_the_manuals_example_ends_at_once_with_an_overlong_prompt(
    tenants: Tenants, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def ask_model(_: stet.Draft[str], text: str) -> shop.Reply:
        return shop.Reply(len(await tenants.provider.ask("acme", "openai", True)))

    monkeypatch.setattr(shop, "ask_model", ask_model)
    tenants.provider.answers["acme"] = lambda: "openai-context"

    with pytest.raises(StetError, match="request: 400 context_length_exceeded") as raised:
        tenants.server.tenant("acme").call(shop.answer, shop.Question("far too long"), key="7")

    assert not re.search("SECRET|unbilled", str(raised.value))
    tenants.expect_usage("acme", 1, 0, shop.model)


def test_a_change_of_code_in_mid_answer_is_paid_once(tenants: Tenants) -> None:
    names: list[str] = []

    async def write(_: stet.Draft[str]) -> str:
        return await tenants.provider.ask("acme", "openai", True)

    async def script(ctx: stet.ObjectContext) -> str:
        names.append("ask the new model" if tenants.provider.sent["acme"] else "ask")
        return await ctx.stream("answer").run(names[-1], write, limit=paid, cost={"tokens": 100})

    def has_replayed(count: int) -> bool:
        tenants.server.advance(SECOND / 100)
        return len(names) > count

    tenants.provider.answers["acme"] = lambda: "openai-stream-lost"
    call = tenants.play("acme", script)

    until(lambda: has_replayed(3))
    call.cancel()
    until(lambda: has_replayed(8) or tenants.outcomes)
    # A call that still retries has a reservation. One that has ended refuses the kill.
    with contextlib.suppress(StetError):
        call.kill()

    tenants.expect_usage("acme", 1, 100)


def test_a_spent_budget_refuses_the_retry_of_a_lost_connection(tenants: Tenants) -> None:
    tenants.ask("acme", "openai-lost", {"limit": paid, "cost": {"tokens": 600}})

    error = tenants.outcome("acme", 20 * SECOND)

    assert isinstance(error, stet.LimitError)
    assert (error.budget and error.budget.left) == 400
    tenants.expect_usage("acme", 1, 600)


@pytest.mark.parametrize("headers", [{"retry-after": "86400"}, {"retry-after": "60"}, {}])
def test_a_plain_429_speaks_for_others_once(tenants: Tenants, headers: dict[str, str]) -> None:
    async def refuse() -> None:
        tenants.provider.sent["long"] += 1
        raise failure(429, headers)

    tenants.play("long", lambda ctx: ctx.step("ask", refuse, **BOUNDED))
    tenants.expect_usage("long", 1, 0)
    tenants.server.advance(MINUTE)

    for other in range(4):
        assert tenants.is_served(f"other-{other}")
        tenants.server.advance(21 * SECOND)


def test_a_streamed_step_gets_the_kind_from_a_function_of_its_own(tenants: Tenants) -> None:
    async def fail(_: stet.Draft[str]) -> None:
        raise ValueError("SECRET")

    options: Any = {**PAID, "classify_error": lambda _: "hopeless"}
    tenants.play("acme", lambda ctx: ctx.stream("a").run("ask", fail, **options))

    assert tenants.outcome("acme").message == "The provider refuses this request"
    tenants.expect_usage("acme", 0, 0)


@pytest.mark.waits
def test_lost_runs_use_up_the_attempts(stet_server: Server) -> None:
    calls = [stet_server.tenant("acme").send(hang, attempts) for attempts in (1, 3)]

    for call in calls:
        with pytest.raises(StetError, match="used up its attempts"):
            call.result()
    assert hung == {1: 2, 3: 3}
