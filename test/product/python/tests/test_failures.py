"""The options `retry`, `on_failure`, `on_error` and `around_step`, and jobs with a plain def."""

import asyncio
import gzip
import http.server
import itertools
import json
import re
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
import restate
import stet
from stet._causes import describe
from stet.testing import Call, Server, StetError
from stet.testing._requests import request

from failing import Scene, job, managed, once, plain_job, scene, unannotated, unbounded, welcome
from services import HOUR, WAIT, echo, journal_of, last_failure, until

MESSAGE = "RuntimeError('no mail')\nCaused by: ConnectionError('refused')"


@pytest.fixture(autouse=True)
def _empty_scene(stet_server: Server) -> Iterator[None]:
    """Each test mends its jobs, since a late attempt would write into the next test's scene."""
    vars(scene).update(vars(Scene()))
    yield
    stet_server.advance(HOUR)


def fail(*_: object) -> None:
    raise RuntimeError("no mail") from ConnectionError("refused")


def refuse(*_: object) -> None:
    raise stet.TerminalError("no such order", 404)


def failure_of(server: Server, call: Call[Any]) -> tuple[int, str]:
    server.advance(HOUR)
    with pytest.raises(StetError) as raised:
        call.result()
    return raised.value.status, raised.value.message


#: Each runs an action in one place of a handler, under the name that `on_error` gets.
PLACES: dict[str | None, Callable[[stet.Context, Any], Any]] = {
    None: lambda ctx, action: action(),
    "step": lambda ctx, action: ctx.step("step", action),
    "typed": lambda ctx, action: ctx.run_typed("typed", action),
    "run": lambda ctx, action: ctx.run("run", action),
}


@pytest.mark.parametrize("place", PLACES)
def test_a_job_fails_after_its_attempts_and_tells_both_hooks(
    stet_server: Server, place: str | None
) -> None:
    scene.script = lambda ctx: PLACES[place](ctx, fail)

    call = stet_server.send(job, [7])

    assert failure_of(stet_server, call) == (500, MESSAGE)
    assert scene.reports == [(place, 1, False), (place, 2, False), (place, 3, True)]
    assert {
        (repr(error), it.invocation_id, it.service, it.handler) for error, it in scene.errors
    } == {("RuntimeError('no mail')", call.id, "Bounded", "job")}
    assert until(lambda: scene.failures) == [([7], stet.Failure(MESSAGE, 500, call.id))]


@pytest.mark.parametrize("place", ["step", "typed", "run"])
def test_a_compensation_has_its_own_attempts(stet_server: Server, place: str) -> None:
    async def script(ctx: stet.Context) -> None:
        with pytest.raises(stet.TerminalError):
            await PLACES[place](ctx, fail)
        await PLACES[place](ctx, fail)

    scene.script = script

    failure_of(stet_server, stet_server.send(job, [7]))

    assert [attempt for _, attempt, _ in scene.reports] == [1, 2, 3, 1, 2, 3]


@pytest.mark.parametrize("place", ["typed", "run"])
def test_a_run_with_an_unrecordable_result_is_not_repeated(stet_server: Server, place: str) -> None:
    scene.script = lambda ctx: PLACES[place](ctx, lambda: scene.sessions.append)

    assert "cannot be recorded" in failure_of(stet_server, stet_server.send(job, [7]))[1]
    assert [step for step, _ in scene.sessions].count(place) == 1


def test_a_run_with_only_its_own_delay_keeps_the_bound(stet_server: Server) -> None:
    options = restate.RunOptions[None](initial_retry_interval=timedelta(seconds=1))
    scene.script = lambda ctx: ctx.run_typed("typed", fail, options)

    assert failure_of(stet_server, stet_server.send(job, [7])) == (500, MESSAGE)
    assert len(scene.reports) == 3


@pytest.mark.parametrize("script", [fail, id])
def test_on_failure_follows_a_context_managers_error(stet_server: Server, script: Any) -> None:
    scene.script = script
    call = stet_server.tenant("acme").send(managed, key="a")

    assert failure_of(stet_server, call) == (404, "no row")
    assert len(until(lambda: scene.failures)) == 1


@pytest.mark.parametrize("place", PLACES)
def test_a_terminal_error_is_reported_once(stet_server: Server, place: str | None) -> None:
    scene.script = lambda ctx: PLACES[place](ctx, refuse)

    assert failure_of(stet_server, stet_server.send(job, [])) == (404, "no such order")
    assert (scene.reports, len(until(lambda: scene.failures))) == ([(place, 1, True)], 1)


@pytest.mark.parametrize("place", [None, "step", "typed"])
def test_without_retry_a_job_goes_on_and_its_failure_has_the_causes(
    stet_server: Server, place: str | None
) -> None:
    scene.script = lambda ctx: PLACES[place](ctx, fail)

    call = stet_server.tenant("acme").send(unbounded, b"a", key="a")

    assert MESSAGE in last_failure(stet_server, call.id, "no mail")
    assert until(lambda: scene.reports[3:4]) == [(place, 4, False)]
    scene.script = lambda ctx: PLACES[place](ctx, refuse)
    assert failure_of(stet_server, call) == (404, "no such order")


@pytest.mark.parametrize("place", [None, "step"])
def test_the_default_delays_outlast_a_restart(stet_server: Server, place: str | None) -> None:
    start = stet_server.now()
    scene.script = lambda ctx: PLACES[place](ctx, fail)
    stet_server.send(job, [])

    while len(scene.errors) < 3:
        stet_server.advance(timedelta(seconds=10))

    assert stet_server.now() - start >= timedelta(seconds=45)


def test_own_options_of_steps_win_and_a_caught_failure_is_none(stet_server: Server) -> None:
    async def script(ctx: stet.Context) -> object:
        once: restate.RunOptions[None] = restate.RunOptions(max_attempts=1)
        both = ctx.step("step", fail, max_attempts=1), ctx.run_typed("run", fail, once)
        return list(map(str, await asyncio.gather(*both, return_exceptions=True)))

    scene.script = script

    assert stet_server.call(job, []) == [MESSAGE, MESSAGE]
    stet_server.advance(HOUR)
    assert (len(scene.errors), scene.failures) == (2, [])


def test_the_delivery_of_a_link_is_bounded_too(stet_server: Server) -> None:
    scene.script = lambda ctx: ctx.callback(str, timeout=HOUR, send=fail)

    with pytest.raises(StetError, match="no mail"):
        stet_server.call(once)

    assert scene.reports == [("send the callback's URL", 1, True)]


def test_each_run_has_its_own_attempts(stet_server: Server) -> None:
    actions: list[Callable[[], object]] = [fail, fail, int] * 2

    async def script(ctx: stet.Context) -> object:
        return [await ctx.run_typed(name, lambda: actions.pop(0)()) for name in "ab"]

    scene.script = script
    call = stet_server.send(job, [])
    stet_server.advance(HOUR)

    assert call.result() == [0, 0]


def test_a_journal_mismatch_does_not_end_the_job(stet_server: Server) -> None:
    scene.script = lambda ctx: ctx.sleep(HOUR)
    stet_server.send(job, [])
    stet_server.advance(HOUR / 2)
    changed = scene.script = Mock(side_effect=lambda ctx: ctx.run_typed("other", refuse))

    stet_server.advance(HOUR / 2)

    until(lambda: changed.call_count > 3)
    assert (scene.errors, scene.failures) == ([], [])
    scene.script = lambda ctx: ctx.sleep(HOUR)


def test_a_result_that_cannot_be_sent_repeats_no_work(stet_server: Server) -> None:
    scene.script = lambda ctx: asyncio.sleep(0, object())

    assert "result cannot be sent" in failure_of(stet_server, stet_server.send(job, []))[1]
    assert scene.reports == [(None, 1, True)]


def test_on_error_gets_a_wrong_input_but_no_cancellation_or_kill(
    stet_server: Server, caplog: pytest.LogCaptureFixture
) -> None:
    scene.script = lambda ctx: ctx.sleep(9 * HOUR)
    wrong: Any = "no list"
    calls = [stet_server.send(job, given) for given in ([1], [2], wrong)]
    stet_server.advance(HOUR)

    calls[0].cancel()
    calls[1].kill()

    assert [failure_of(stet_server, call)[0] for call in calls] == [409, 409, 400]
    assert f"Bounded/job {calls[2].id}: The input" in caplog.text
    assert (scene.reports, scene.failures) == ([(None, 1, True)], [])
    assert scene.errors[0][1].invocation_id == calls[2].id


def test_on_failure_has_the_tenant_key_and_input_of_its_job(stet_server: Server) -> None:
    scene.script = refuse
    acme = stet_server.tenant("acme")

    acme.send(unbounded, b"\xff", key="a")
    acme.send(welcome, "Ada", key="b")

    until(lambda: scene.failures[1:])
    assert {(given, it.message) for given, it in scene.failures} == {
        (("acme", "a", b"\xff"), "no such order"),
        (("acme", "b", "Ada"), "ConnectionError('b')"),
    }


def test_on_failure_outlasts_the_bound_of_its_job(stet_server: Server) -> None:
    scene.script = refuse
    scene.commit = lambda: fail() if len(scene.failures) < 5 else None

    stet_server.send(job, [])

    until(lambda: scene.failures[4:])
    assert scene.reports[1:] == [("on_failure", number, False) for number in (1, 2, 3, 4)]


@pytest.mark.parametrize(("gone", "runs"), [(fail, 3), (refuse, 1)])
def test_code_that_fails_before_a_recorded_step_is_bounded(
    stet_server: Server, gone: Callable[[], None], runs: int
) -> None:
    step, read = Mock(return_value=1), Mock(side_effect=gone)

    async def script(ctx: stet.Context) -> None:
        if step.called:
            read()
        await ctx.step("first", lambda: step())
        await ctx.sleep(HOUR / 2)
        await ctx.step("second", list)

    scene.script = script

    _, message = failure_of(stet_server, stet_server.send(job, [7]))

    assert (step.call_count, read.call_count) == (1, runs)
    assert [(given, it.message) for given, it in scene.failures] == [([7], message)]
    assert message in (MESSAGE, "no such order")


def test_no_cut_parts_the_end_of_a_job_from_its_on_failure(stet_server: Server) -> None:
    script = scene.script = Mock(side_effect=refuse)
    request("POST", f"{stet_server.control}/faults", json.dumps({"interrupt": 0}).encode())

    assert failure_of(stet_server, stet_server.send(once)) == (404, "no such order")
    assert (script.call_count, len(scene.failures)) == (2, 1)


@pytest.mark.parametrize(("given", "code"), [((-32_602, None), 500), ((404, {"row": 7}), 404)])
def test_an_odd_code_or_metadata_fails_the_job(stet_server: Server, given: Any, code: int) -> None:
    scene.script = Mock(side_effect=stet.TerminalError("no", *given))

    assert failure_of(stet_server, stet_server.send(job, [])) == (code, "no")
    assert [it.code for _, it in scene.failures] == [code]


@pytest.mark.parametrize("place", [None, "step"])
def test_an_error_that_is_no_valid_text_is_bounded(stet_server: Server, place: str | None) -> None:
    action = Mock(side_effect=ValueError("cannot read caf\udce9.csv"))
    scene.script = lambda ctx: PLACES[place](ctx, lambda: action())

    _, message = failure_of(stet_server, stet_server.send(job, []))

    until(lambda: scene.failures)
    assert "cannot read caf" in message
    assert (action.call_count, len(scene.failures)) == (3, 1)


def test_a_failed_step_has_its_traceback_in_the_journal_and_not_in_its_error(
    stet_server: Server,
) -> None:
    async def script(ctx: stet.Context) -> object:
        try:
            return await ctx.step("mail", fail)
        except stet.TerminalError as error:
            return error.metadata or {}

    scene.script = script

    call = stet_server.send(once)

    assert call.result() == {}
    journal = request("GET", f"{stet_server.admin}/stet/invocations/{call.id}/journal")
    assert "in fail" in journal.text


@pytest.mark.parametrize("hook", [fail, lambda *_: asyncio.sleep(3_600)], ids=["fails", "hangs"])
def test_a_broken_hook_changes_nothing(
    stet_server: Server, monkeypatch: pytest.MonkeyPatch, hook: Any
) -> None:
    monkeypatch.setattr("stet._failures._HOOK_SECONDS_MAX", 0.1)
    scene.script, scene.hook = refuse, hook

    assert failure_of(stet_server, stet_server.send(job, [])) == (404, "no such order")


def test_a_plain_job_is_one_step_in_the_thread_of_its_session(stet_server: Server) -> None:
    scene.script = lambda _: threading.get_ident()

    call = stet_server.send(plain_job)

    assert [("plain_job", call.result())] == scene.sessions
    assert journal_of(stet_server, call.id) == ["Input", "Run plain_job", "Output"]


@pytest.mark.parametrize(
    ("script", "text"),
    [
        (lambda ctx: ctx.step("a", int), "no context.step. Define it with async def"),
        (lambda _: next(iter(())), "StopIteration"),
        (lambda _: sys.exit(2), "SystemExit(2)"),
        (lambda _: json.loads("{}")["swallowed by the session"], "KeyError"),
    ],
)
def test_a_plain_job_fails_with_its_mistake(stet_server: Server, script: Any, text: str) -> None:
    scene.script = script

    assert text in failure_of(stet_server, stet_server.send(plain_job))[1]
    assert until(lambda: scene.failures)[0][0] is None


def test_a_plain_job_can_call_another_and_return_a_tuple(stet_server: Server) -> None:
    scene.script = lambda _: "called"

    assert stet_server.call(unannotated) == [1, "called"]


@pytest.mark.parametrize("place", PLACES)
def test_an_exit_fails_only_its_job(stet_server: Server, place: str | None) -> None:
    scene.script = lambda ctx: PLACES[place](ctx, lambda: sys.exit(2))

    assert "SystemExit(2)" in failure_of(stet_server, stet_server.send(once))[1]


def test_a_test_gets_the_error_of_a_job_that_keeps_failing(
    stet_server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("stet.testing._waiting._PATIENCE_SECONDS", 0.1)
    scene.script = fail

    with pytest.raises(TimeoutError, match=r"(?s)/unbounded keeps failing.*in fail") as raised:
        stet_server.tenant("acme").call(unbounded, b"a", key="a")

    scene.script = refuse
    assert MESSAGE in str(raised.value)


def test_a_test_learns_that_a_result_has_expired(stet_server: Server) -> None:
    call = stet_server.send(echo, "a")
    stet_server.advance(timedelta(days=15))

    with pytest.raises(stet.StetError, match=r"expires .* default-idempotency-retention"):
        call.result()


def test_the_client_tells_a_paused_call(stet_server: Server) -> None:
    scene.script = lambda ctx: ctx.sleep(HOUR)
    sent = stet.SyncClient().send(job, [])
    stet_server.advance(HOUR / 2)
    assert sent.status() == stet.InvocationStatus("running", paused=False)

    request("PATCH", f"{stet_server.admin}/invocations/{sent.id}/pause")

    until(lambda: sent.status().paused)
    assert sent.status().state == "running"


def test_a_message_has_at_most_five_short_causes_and_no_suppressed_one() -> None:
    errors = [OSError(number) for number in range(8)]
    for error, cause in itertools.pairwise(errors):
        error.__context__ = cause
    assert describe(errors[0]).split("\nCaused by: ") == [f"OSError({n})" for n in range(6)]
    errors[0].__cause__ = None
    assert describe(errors[0]) == "OSError(0)"
    errors[0].__cause__ = errors[0]
    assert describe(errors[0]) == "OSError(0)"
    errors[0].__cause__ = OSError("x" * 600)
    assert describe(errors[0]) == "OSError(0)\nCaused by: OSError('" + "x" * 491


def test_sentry_gets_each_failed_attempt_once() -> None:
    events: list[Any] = []

    class Sentry(http.server.BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = gzip.decompress(self.rfile.read(int(self.headers["content-length"])))
            events.extend(it for it in map(json.loads, body.splitlines()) if "level" in it)
            self.send_response(200)
            self.end_headers()

    with http.server.HTTPServer(("127.0.0.1", 0), Sentry) as mock:
        threading.Thread(target=mock.serve_forever, args=(0.01,)).start()
        # Sentry patches its whole process, so the app has one of its own.
        program = [sys.executable, str(Path(__file__).with_name("sentry_app.py"))]
        dsn = f"http://key@127.0.0.1:{mock.server_port}/1"
        try:
            calls = subprocess.check_output([*program, dsn], text=True, timeout=2 * WAIT)
        finally:
            mock.shutdown()

    assert [(it["tags"], it["level"]) for it in events] == [
        ({"job": f"Mail/{name}", "invocation": call}, level)
        for name, call in zip(
            ("receipt", "digest"), re.findall(r"(?m)^call (.*)", calls), strict=True
        )
        for level in ("warning", "warning", "error")
    ]
    last = [it["exception"]["values"][-1] for it in events]
    assert {(it["type"], it["stacktrace"]["frames"][-1]["function"]) for it in last} == {
        ("ConnectionError", "receipt"),
        ("LookupError", "digest"),
    }
