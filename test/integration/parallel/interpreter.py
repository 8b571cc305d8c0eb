"""The process of `interpreter.ts`, for Python. `program.ts` and `messages.ts` have the formats."""

import asyncio
import itertools
import json
import os
import re
import sys
from collections.abc import Awaitable, Callable
from datetime import timedelta
from typing import Any

import restate
import stet
from hypercorn.asyncio import serve
from hypercorn.config import Config

Part = dict[str, Any]
Context = stet.ObjectContext
Future = restate.RestateDurableFuture[Any]

SDK_FUTURES = ("run", "call", "sleep", "awakeable")
OPERATIONS = (*SDK_FUTURES, "step", "state", "approval", "append", "sdk")
PORT, *MODES = sys.argv[1:]
limit = stet.limit("python", each_key=stet.Rule(concurrency=1))
tickets: dict[int, asyncio.Future[str]] = {}
failed_keys: set[str] = set()
numbers = itertools.count(1)
echoes = restate.Service("PythonEcho")


@echoes.handler()
async def echo(_: restate.Context, part: Any) -> str:
    await asyncio.sleep(part["amount"] / 1_000)
    if "fails" in part:
        raise restate.TerminalError(f"failure {part['id']}")
    return f"value {part['id']}"


def outcome_of(error: BaseException) -> str:
    if not isinstance(error, restate.TerminalError):
        return f"unexpected {error!r}"
    found = re.search(r"failure \d+", error.message)
    known = {408: "timeout", 409: "cancelled"}.get(error.status_code)
    return known or (found[0] if found else f"unexpected {error!r}")


class Attempt:
    def __init__(self, ctx: Context) -> None:
        self.key = ctx.key()
        self.number = next(numbers)
        self.outer = ctx
        self.is_over = False
        self.report(type="attempt", invocation=ctx.request().id)

    async def main(self, ctx: Context, program: Any) -> str:
        try:
            outcome = await self.run(ctx, program["root"])
        except restate.TerminalError:
            self.fail_once(program)
            raise
        self.fail_once(program)
        return outcome

    def fail_once(self, program: Any) -> None:
        if program["failsOnce"] and self.key not in failed_keys:
            failed_keys.add(self.key)
            raise RuntimeError("The handler fails once")

    def report(self, **event: object) -> None:
        if self.is_over and event["type"] != "action":
            return
        line = json.dumps({**event, "key": self.key, "attempt": self.number})
        os.write(sys.stdout.fileno(), f"{line}\n".encode())

    async def run(self, ctx: Context, part: Part) -> str:
        return await self.finish(part, self.begin(ctx, part))

    def begin(self, ctx: Context, part: Part) -> Callable[[], Awaitable[str]]:
        """Makes a future of the SDK at once. All else starts when it is awaited."""
        self.report(type="begin", id=part["id"])
        if part["kind"] not in SDK_FUTURES:
            return lambda: self.make(ctx, part)
        try:
            future = self.sdk_future(ctx, part)
        except restate.TerminalError as error:
            refusal = error

            async def refuse() -> str:
                raise refusal

            return refuse
        return lambda: value_of(part, future)

    async def finish(self, part: Part, begun: Callable[[], Awaitable[str]]) -> str:
        try:
            outcome = await begun()
        except restate.TerminalError as error:
            self.report(type="end", id=part["id"], outcome=outcome_of(error))
            raise
        except BaseException as error:
            self.check_attempt(part)
            if isinstance(error, asyncio.CancelledError):
                self.report(type="leave", id=part["id"])
            else:
                self.report(type="end", id=part["id"], outcome=outcome_of(error))
            raise
        self.report(type="end", id=part["id"], outcome=outcome)
        return outcome

    def check_attempt(self, part: Part) -> None:
        """The end of an attempt unwinds its tasks, and a write tells that from other causes."""
        if part["kind"] in OPERATIONS:
            try:
                self.outer.set("left", part["id"])
            except BaseException:
                self.is_over = True

    async def make(self, ctx: Context, part: Part) -> str:
        match part["kind"]:
            case "step":
                return await self.step(ctx, part)
            case "sdk":
                return await self.sdk_combinator(ctx, part)
            case "state":
                before = ctx.get("last", type_hint=int)
                ctx.set("last", part["id"])
                return f"value {await before or 0}"
            case "append":
                await ctx.stream(self.key).append("message")
                return f"value {part['id']}"
            case "approval":
                choice = f"value {part['id']}"

                async def send(request: stet.ApprovalRequest[str]) -> None:
                    await self.act(part, request.links[choice])

                hour = timedelta(hours=1)
                return str(await ctx.approval("Go on?", ["No", choice], timeout=hour, send=send))
            case "all" | "pool":
                await self.run_all(ctx, part)
            case "allSettled" | "race" | "any":
                await self.run_some(ctx, part)
            case _:
                await self.block(ctx, part)
        return "done"

    async def block(self, ctx: Context, part: Part) -> None:
        first, second = part["children"][0], part["children"][-1]
        match part["kind"]:
            case "sequence":
                for child in part["children"]:
                    await self.run(ctx, child)
            case "helper":
                for _ in range(part["amount"]):
                    await asyncio.sleep(0)
                await self.run(ctx, first)
            case "ahead":
                begun = self.begin(ctx, first)
                await self.run(ctx, second)
                await self.finish(first, begun)
            case "stoppable":
                async with ctx.stoppable() as inner:
                    await self.run(inner, first)
            case "catch":
                try:
                    await self.run(ctx, first)
                except restate.TerminalError:
                    await self.run(ctx, second)
                except asyncio.CancelledError:
                    # A task that its group has cancelled cleans up too.
                    if part["style"] == 0:
                        await self.run(ctx, second)
                    raise

    async def run_all(self, ctx: Context, part: Part) -> None:
        children = part["children"]
        slots = asyncio.Semaphore(part.get("amount", len(children)))

        async def run(child: Part) -> str:
            async with slots:
                return await self.run(ctx, child)

        if part["style"] == 0:
            await asyncio.gather(*map(run, children))
        elif part["style"] == 1:
            for each in stet.as_completed([run(child) for child in children]):
                await each
        else:
            try:
                async with asyncio.TaskGroup() as group:
                    for child in children:
                        group.create_task(run(child))
            except ExceptionGroup as errors:
                raise errors.exceptions[0] from None

    async def run_some(self, ctx: Context, part: Part) -> None:
        tasks = [asyncio.create_task(self.run(ctx, child)) for child in part["children"]]
        style = part.get("style", 0)
        if part["kind"] == "allSettled":
            await (asyncio.wait(tasks) if style else asyncio.gather(*tasks, return_exceptions=True))
        elif part["kind"] == "race":
            wait: Any = stet.wait if style else asyncio.wait
            done, _ = await wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            for task in tasks if style == 2 else []:
                task.cancel()
            next(task for task in tasks if task in done).result()
        else:
            for each in stet.as_completed(tasks):
                try:
                    await each
                    return
                except restate.TerminalError:
                    continue
            tasks[0].result()

    async def step(self, ctx: Context, part: Part) -> str:
        options: dict[str, Any] = {}
        if "hasLimit" in part:
            options["limit"] = limit.of(self.key)
        if "maxAttempts" in part:
            options["max_attempts"] = part["maxAttempts"]
            options["initial_retry_interval"] = timedelta(milliseconds=5)
        if "timeoutMs" in part:
            options["timeout"] = timedelta(milliseconds=part["timeoutMs"])

        async def write(draft: stet.Draft[str]) -> str:
            draft.append("token")
            return await self.act(part)

        if "isStreamed" in part:
            return await ctx.stream(f"{self.key}-{part['id']}").run("work", write, **options)
        return await ctx.step("work", self.act, part, None, **options)

    def sdk_future(self, ctx: Context, part: Part) -> Future:
        if part["kind"] == "run":
            return ctx.run_typed("work", self.act, part=part)
        if part["kind"] == "call":
            return ctx.service_call(echo, part)
        if part["kind"] == "sleep":
            return ctx.sleep(timedelta(milliseconds=part["amount"]))
        awakeable, future = ctx.awakeable(type_hint=str)
        self.report(type="awakeable", id=part["id"], awakeable=awakeable)
        return future

    async def sdk_combinator(self, ctx: Context, part: Part) -> str:
        members = {self.sdk_future(ctx, child): child for child in part["children"]}
        first = next(iter(members))
        if "timeoutMs" in part:
            late = ctx.sleep(timedelta(milliseconds=part["timeoutMs"]))
            if (await restate.select(first=first, late=late))[0] == "late":
                raise restate.TerminalError("Too late", 408)
            return await value_of(members[first], first)
        if "isShared" not in part:
            return await self.combine(part, members)

        async def watch() -> str:
            try:
                await first
            except restate.TerminalError as error:
                if outcome_of(error) == "cancelled":
                    raise
            return ""

        branches = [watch(), self.combine(part, members)]
        return "".join(await asyncio.gather(*(branches[::-1] if part["style"] else branches)))

    async def combine(self, part: Part, members: dict[Future, Part]) -> str:
        if part["combinator"] in ("race", "any"):
            futures = {str(place): future for place, future in enumerate(members)}
            place, _ = await restate.select(**futures)
            return await value_of(members[futures[place]], futures[place])
        outcomes = []
        for future in await restate.gather(*members):
            try:
                outcomes.append(await value_of(members[future], future))
            except restate.TerminalError as error:
                if part["combinator"] == "all":
                    raise
                outcomes.append(outcome_of(error))
        return ",".join(outcomes)

    async def act(self, part: Part, link: str | None = None) -> str:
        ticket = next(numbers)
        answer = tickets[ticket] = asyncio.get_running_loop().create_future()
        self.report(type="action", id=part["id"], ticket=ticket, **({"link": link} if link else {}))
        result = await answer
        if result == "value":
            return f"value {part['id']}"
        error = restate.TerminalError if result == "terminal error" else RuntimeError
        raise error(f"failure {part['id']}")


async def value_of(part: Part, future: Awaitable[Any]) -> str:
    value = await future
    return f"value {part['id']}" if part["kind"] == "sleep" else str(value)


def app_of(mode: str) -> Any:
    intervals = timedelta(milliseconds=20), timedelta(milliseconds=500)
    policy = restate.InvocationRetryPolicy(initial_interval=intervals[0], max_interval=intervals[1])
    options: dict[str, Any] = {"invocation_retry_policy": policy}
    if mode == "Suspending":
        options["inactivity_timeout"] = timedelta(0)
    new = stet.VirtualObject(f"Python{mode}", scope="none", **options)
    old = restate.VirtualObject(f"Python{mode}Old", **options)

    @new.handler()
    async def run(ctx: Context, program: Any) -> str:
        return await Attempt(ctx).main(ctx, program)

    @old.handler("run")
    async def run_plain(ctx: restate.ObjectContext, program: Any) -> str:
        extended = stet.extend(ctx)
        return await Attempt(extended).main(extended, program)

    services: list[Any] = [new, old, *([echoes] if mode == "Streaming" else [])]
    return restate.app(services, "request_response" if mode == "RequestResponse" else "bidi")


def log_problem(loop: asyncio.AbstractEventLoop, problem: dict[str, Any]) -> None:
    """The losers of races fail unseen, which is no problem."""
    if "never retrieved" not in problem["message"]:
        loop.default_exception_handler(problem)


async def main() -> None:
    asyncio.get_running_loop().set_exception_handler(log_problem)
    apps = {mode: app_of(mode) for mode in MODES}

    async def route(scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] == "http":
            await apps[scope["path"].split("/")[1]](scope, receive, send)

    config = Config()
    # After a stall of seconds, Hypercorn would close an idle connection that has an unread request.
    config.keep_alive_timeout = 3_600
    config.bind = [f"127.0.0.1:{PORT}"]
    server = asyncio.create_task(serve(route, config))
    answers = asyncio.StreamReader()
    protocol = asyncio.StreamReaderProtocol(answers)
    await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
    async for line in answers:
        answer = json.loads(line)
        waiting = tickets.pop(answer["ticket"])
        if not waiting.done():
            waiting.set_result(answer["result"])
    server.cancel()


asyncio.run(main())
