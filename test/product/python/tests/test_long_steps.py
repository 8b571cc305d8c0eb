"""Steps that outlast their timeouts, and that are stopped without a stream in both directions."""

import asyncio
import json
import time
from collections import Counter
from collections.abc import Callable, Iterator
from datetime import timedelta
from urllib.request import Request, urlopen

import pytest
import restate
import stet
from stet.testing import Server, StetError
from stet.testing._processes import running_server, serving

from services import play

SECOND = timedelta(seconds=1)
#: This exceeds both timeouts, and the five seconds of grace after them.
LONG_SECONDS = 9

steps = restate.Service("Steps", inactivity_timeout=SECOND, abort_timeout=SECOND)
jobs = stet.Service("LongJobs", scope="none", inactivity_timeout=SECOND, abort_timeout=SECOND)
starts: Counter[str] = Counter()
ends: Counter[str] = Counter()
done: set[str] = set()


async def work(name: str, show: Callable[[], object]) -> str:
    starts[name] += 1
    try:
        while name not in done:
            show()
            await asyncio.sleep(0.25)
    finally:
        ends[name] += 1
    return name


def work_in_thread(name: str) -> str:
    return asyncio.run(work(name, stet.heartbeat))


async def write(draft: stet.Draft[str], name: str) -> str:
    return await work(name, lambda: draft.append("word"))


@steps.handler()
async def run(plain: restate.Context, name: str) -> str:
    ctx = stet.extend(plain)
    try:
        if name.endswith("streams"):
            return await ctx.stream(name).run("work", write, name)
        if name.endswith("thread"):
            return await ctx.step("work", work_in_thread, name)
        beside = ctx.step("beside", work, f"{name}-beside", list)
        return (await asyncio.gather(ctx.step("work", work, name, stet.heartbeat), beside))[0]
    except stet.CancelledError:
        return await ctx.step("undo", lambda: "undone")


@jobs.handler()
def silent(ctx: stet.Context, name: str) -> str:
    return asyncio.run(work(name, list))


@jobs.handler(abort_timeout=60 * SECOND)
def patient(ctx: stet.Context, name: str) -> str:
    return asyncio.run(work(name, list))


@jobs.handler()
def beating(ctx: stet.Context, name: str) -> str:
    return work_in_thread(name)


@pytest.fixture
def server() -> Iterator[Server]:
    """Serves `Steps` over HTTP/1.1."""
    with serving(restate.app([steps, jobs])) as url, running_server([]) as started:
        body = json.dumps({"uri": url, "use_http_11": True}).encode()
        headers = {"content-type": "application/json"}
        urlopen(Request(f"{started.admin}/deployments", body, headers)).close()
        try:
            yield started
        finally:
            done.update(starts)


def test_steps_outlast_their_timeouts_and_can_still_be_stopped(server: Server) -> None:
    kinds = ("beats", "thread", "streams")
    names = [f"{end}-{kind}" for end in ("finish", "cancel", "kill") for kind in kinds]
    calls = {name: server.send(run, name) for name in names}
    plain = [server.send(beating, "finish-plain"), server.send(patient, "finish-patient")]
    hung = server.send(silent, "finish-hung")
    all_steps = [
        *names,
        "finish-plain",
        "finish-patient",
        "finish-hung",
        *(f"{name}-beside" for name in names if name.endswith("beats")),
    ]

    time.sleep(LONG_SECONDS)

    with pytest.raises(StetError, match=r"timed out after 2 s.*abort_timeout"):
        hung.result()
    assert (starts, ends) == (Counter(all_steps), Counter())
    done.update(name for name in all_steps if name.startswith("finish"))
    for kind in kinds:
        calls[f"cancel-{kind}"].cancel()
        calls[f"kill-{kind}"].kill()
    for kind in kinds:
        assert calls[f"finish-{kind}"].result() == f"finish-{kind}"
        assert calls[f"cancel-{kind}"].result() == "undone"
        with pytest.raises(StetError, match="illed"):
            calls[f"kill-{kind}"].result()
    assert [each.result() for each in plain] == ["finish-plain", "finish-patient"]
    deadline = time.monotonic() + 50
    while ends != starts and time.monotonic() < deadline:
        time.sleep(0.05)
    assert starts == ends == Counter(all_steps)


@pytest.mark.parametrize("is_recorded", [False, True])
def test_a_step_learns_the_number_of_its_attempt(stet_server: Server, is_recorded: bool) -> None:
    numbers: list[int] = []

    def ask() -> str:
        numbers.append(stet.attempt())
        if len(numbers) < 3:
            raise ConnectionError("down")
        return "another provider"

    async def script(ctx: stet.ObjectContext) -> object:
        for function in (stet.attempt, stet.heartbeat):
            with pytest.raises(TypeError, match="works only inside"):
                function()
        return await (ctx.step("ask", ask, max_attempts=3) if is_recorded else ctx.step("ask", ask))

    assert play(stet_server, script).result() == "another provider"
    assert numbers == [1, 2, 3]


def test_a_heartbeat_without_a_node_fails_no_step(
    stet_server: Server, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setenv("STET_INGRESS_URL", "no address")

    async def ask() -> int:
        while "A heartbeat has failed" not in caplog.text:
            stet.heartbeat()
            await asyncio.sleep(0.05)
        return stet.attempt()

    assert play(stet_server, lambda ctx: ctx.step("ask", ask)).result() == 1
    assert "STET_INGRESS_URL" in caplog.text
