"""Jobs with the options for failures. A test sets the `script` that they run."""

import contextlib
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

import stet
from restate.serde import BytesSerde

if TYPE_CHECKING:
    # Users import the types of annotations like this, so the library must not evaluate them.
    from stet import Failure


@dataclass
class Scene:
    """What the jobs do in one test, and what their hooks have seen."""

    script: Callable[[Any], Any] = print
    hook: Callable[[Exception, stet.ErrorInfo], Awaitable[None] | None] = lambda *_: None
    errors: list[tuple[Exception, stet.ErrorInfo]] = field(default_factory=list)
    failures: list[tuple[object, stet.Failure]] = field(default_factory=list)
    sessions: list[tuple[str, int]] = field(default_factory=list)
    commit: Callable[[], object] = list

    @property
    def reports(self) -> list[tuple[str | None, int, bool]]:
        return [(it.step, it.attempt, it.is_final) for _, it in self.errors]


scene = Scene()


def note(error: Exception, info: stet.ErrorInfo) -> object:
    scene.errors.append((error, info))
    return scene.hook(error, info)


@contextlib.contextmanager
def session(info: stet.StepInfo) -> Iterator[None]:
    scene.sessions.append((info.step, threading.get_ident()))
    with contextlib.suppress(LookupError):
        yield
    scene.commit()


def mark(ctx: stet.Context, given: object, failure: Failure) -> object:
    scene.failures.append((given, failure))
    return object()


async def mark_key(ctx: stet.ObjectSharedContext, given: object, failure: stet.Failure) -> None:
    await ctx.step("mark", scene.failures.append, ((ctx.tenant, ctx.key(), given), failure))


bounded = stet.Service(
    "Bounded", scope="none", retry=stet.Retry(max_attempts=3), on_error=note, around_step=session
)
account = stet.VirtualObject("FailingAccount", on_error=note)
onboard = stet.Workflow("FailingOnboard", retry=stet.Retry(max_attempts=9))
services = (bounded, account, onboard)


@bounded.handler(on_failure=mark)
async def job(ctx: stet.Context, orders: list[int]) -> Any:
    orders.clear()
    return await scene.script(ctx)


@bounded.handler(on_failure=mark)
def plain_job(ctx: stet.Context) -> Any:
    return scene.script(ctx)


@bounded.handler(on_failure=mark, retry=stet.Retry(max_attempts=1))
async def once(ctx: stet.Context) -> Any:
    return await scene.script(ctx)


@bounded.handler()
def unannotated(ctx):  # type: ignore[no-untyped-def]
    return 1, plain_job(ctx)


@account.handler(on_failure=mark_key, input_serde=BytesSerde(), accept="application/octet-stream")
async def unbounded(ctx: stet.ObjectContext, data: bytes) -> Any:
    return await scene.script(ctx)


@contextlib.asynccontextmanager
async def making_terminal() -> AsyncIterator[None]:
    try:
        yield
    finally:
        raise stet.TerminalError("no row", 404)


@account.handler(on_failure=mark_key, invocation_context_managers=[making_terminal])
async def managed(ctx: stet.ObjectContext) -> None:
    scene.script(ctx)


@onboard.main(on_failure=mark_key, retry=stet.Retry(max_attempts=1))
def welcome(ctx: stet.WorkflowContext, name: str) -> None:
    raise ConnectionError(ctx.key())
