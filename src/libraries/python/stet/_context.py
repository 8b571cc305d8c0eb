"""The context that handlers get: that of the SDK, with the features of Stet."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Sequence
from datetime import datetime, timedelta
from typing import (
    TYPE_CHECKING,
    Any,
    Literal,
    Protocol,
    Self,
    TypeVar,
    TypeVarTuple,
    Unpack,
    overload,
)

import restate
from restate import RestateDurableFuture, TerminalError
from restate.serde import Serde

from . import _branches, _links, _sdk_runs, _tasks
from ._fan_out import ItemResults, Task, fan_out
from ._json import present, read
from ._limit import Limit, Unit
from ._links import ApprovalRequest
from ._lists import ListPage, sort_of, where_of
from ._operation import Operation
from ._options import names_options, options_of, refuse_unknown
from ._permits import LIMITS, BudgetStatus, lowest_budget, path_of
from ._rounds import Rounds
from ._scheduler import Scheduler
from ._sdk_check import require_working_sdk
from ._sdk_internals import is_mock
from ._state import Condition, Field, State
from ._steps import Action, StepOptions, limited_step, plain_step
from ._streams import Stream
from ._times import SENDS, Timed, is_for_sdk, send_arguments, time_until

if TYPE_CHECKING:
    from typing import TypeForm

T = TypeVar("T")
Args = TypeVarTuple("Args")
Choice = TypeVar("Choice", bound=str)


class _Indexed(Protocol):
    name: str
    index: Sequence[Field[Any]]


class Features:
    """The features of Stet.

    Steps, approvals and callbacks begin when they are awaited. `asyncio.gather`, `asyncio.wait` and
    `TaskGroup` may combine them with each other, and with the futures of the SDK.
    """

    _scheduler: Scheduler

    @property
    def tenant(self) -> str:
        """The scope of this call. Without one, it raises a terminal error."""
        scope = self._scheduler.context.request().scope
        if not scope:
            raise TerminalError("The handler needs a tenant, and this call has no scope", 400)
        return scope

    @overload
    def step(
        self,
        name: str,
        action: Callable[[*Args], Awaitable[T]],
        /,
        *args: *Args,
        **options: Unpack[StepOptions[T, Unit]],
    ) -> Coroutine[Any, Any, T]: ...
    @overload
    def step(
        self,
        name: str,
        action: Callable[[*Args], T],
        /,
        *args: *Args,
        **options: Unpack[StepOptions[T, Unit]],
    ) -> Coroutine[Any, Any, T]: ...
    def step(  # type: ignore[misc]  # mypy cannot match *Args with an implementation.
        self, name: str, action: Any, /, *args: Any, **options: Unpack[StepOptions[Any, Any]]
    ) -> Any:
        """Runs `action(*args)` like `run_typed`, but under a limit, and sorts providers' errors.

        If the invocation is cancelled or its attempt ends, an async action is cancelled.
        """

        def create() -> Operation[Any]:
            context = self._scheduler.context
            step = functools.partial(plain_step, Action(context, name, action, args, options))
            return limited_step(self._scheduler, options, step)

        return self._scheduler.step(name, options.get("timeout"), create)

    @contextlib.asynccontextmanager
    async def stoppable(self) -> AsyncIterator[Self]:
        """Opens a block that no `except` or `return_exceptions` keeps going after a cancellation.

        Each use of its context then raises a `stet.CancelledError`, and so does the block. The
        outer context can clean up.
        """
        self._scheduler.require_usable("context.stoppable")
        scheduler = Scheduler(self._scheduler.context, self._scheduler.rounds, is_stoppable=True)
        inner: Any = _Extension(scheduler)
        try:
            yield inner
        except Exception:
            scheduler.require_going()
            raise
        scheduler.require_going()

    @names_options()
    async def fan_out[Item, Value](
        self,
        task: Task[Item, Value],
        items: Sequence[Item],
        *,
        concurrency: int = 10,
        progress: str | None = None,
    ) -> ItemResults[Value]:
        """Runs a task for each of up to 20,000 items, and returns their values or errors in order.

        Args:
            concurrency: How many items are unfinished at a time, up to 200.
            progress: A stream that gets `Progress` messages, and closes when the fan-out ends.
        """
        self._scheduler.require_usable("context.fan_out")
        return await fan_out(self._scheduler.context, task, items, concurrency, progress)

    @overload
    def stream(self, name: str) -> Stream[str]: ...
    @overload
    def stream(self, name: str, message_type: TypeForm[T]) -> Stream[T]: ...
    def stream(self, name: str, message_type: object = str) -> Stream[Any]:
        """Returns the stream of this name. A confined handler reaches only those of its tenant."""
        return Stream(self._scheduler, name, message_type)

    @overload
    async def approval(
        self,
        title: str,
        choices: TypeForm[Choice],
        *,
        timeout: timedelta,
        send: Callable[[ApprovalRequest[Choice]], object] | None = None,
        show: Callable[[ApprovalRequest[Choice]], object] | None = None,
    ) -> Choice | None: ...
    @overload
    async def approval(
        self,
        title: str,
        choices: list[Choice] | tuple[Choice, ...],
        *,
        timeout: timedelta,
        send: Callable[[ApprovalRequest[Choice]], object] | None = None,
        show: Callable[[ApprovalRequest[Choice]], object] | None = None,
    ) -> Choice | None: ...
    @names_options()
    async def approval(
        self,
        title: str,
        choices: object,
        *,
        timeout: timedelta,
        send: Callable[[ApprovalRequest[Choice]], object] | None = None,
        show: Callable[[ApprovalRequest[Choice]], object] | None = None,
    ) -> Choice | None:
        """Asks a person, and returns the first choice that is made, or None after the timeout.

        Args:
            title: The heading of the page that a link opens. Stet shortens it to 200 bytes.
            choices: A `Literal`, a `StrEnum` or a list of labels, of up to 500 bytes each.
            timeout: The links expire after this time. At most 366 days.
            send: Delivers the request outside Stet, for example by mail. It runs as a step.
            show: Delivers the request with the context: by state, a send or `stream.append`. It
                runs again in each replay, and cannot be async.
        """
        operation = _links.approval(self._scheduler.context, title, choices, timeout, send, show)
        choice: Choice | None = await self._scheduler.run(operation)
        return choice

    @names_options()
    async def callback(
        self,
        body_type: TypeForm[T],
        *,
        timeout: timedelta,
        send: Callable[[str], object],
        max_bytes: int | None = None,
    ) -> T | None:
        """Waits for a POST from another system, and returns its JSON, or None after the timeout.

        Args:
            body_type: A body that does not fit it fails with a terminal error of the code 400.
            send: Gives the URL to the system that will POST there. It runs as a step.
            max_bytes: The largest body, up to 1 MiB. The default is 64 KiB.
        """
        context = self._scheduler.context
        operation = _links.callback(context, body_type, timeout, send, max_bytes)
        body: T | None = await self._scheduler.run(operation)
        return body

    def budget(
        self, limit: Limit[Unit], unit: Unit | Literal["calls"]
    ) -> Awaitable[BudgetStatus | None]:
        """Returns the limit's budget in a unit, or None if it has none. Of several, the lowest."""
        if unit != "calls" and unit not in limit.units:
            raise TypeError(f"The limit {limit.name} has no unit {unit}")
        parameter = {"limit": path_of(self._scheduler.context, limit)}
        return self._scheduler.start_call(
            "context.budget", (LIMITS, "budgets"), parameter, lambda it: lowest_budget(it, unit)
        )

    @names_options()
    def list(
        self,
        definition: _Indexed | str,
        *,
        where: Sequence[Condition] = (),
        sort: Field[Any] | None = None,
        descending: bool = False,
        limit: int | None = None,
        cursor: str | None = None,
        scope: str | None = None,
        all_scopes: bool = False,
    ) -> Awaitable[ListPage]:
        """Returns a page of the objects or workflows of a definition, or name, with an `index`.

        Args:
            where: Conditions that all have to hold, such as `[title.prefix("A")]`.
            sort: The field to sort by. The default is the key.
            limit: The most objects in a page, up to 1,000. The default is 50.
            cursor: The `cursor` of the page before.
            scope: Another scope than the handler's, if that is not confined. "" is for no scope.
        """
        if not isinstance(definition, str):
            used = {it.field for it in where} | ({sort.name} if sort else set())
            for name in sorted(used - {field.name for field in definition.index}):
                raise TypeError(f"The index of {definition.name} has no field {name}")
        query = present(
            where=where_of(where) or None,
            sort=sort_of(sort, descending),
            limit=limit,
            cursor=cursor,
            scope=scope,
            all_scopes=all_scopes or None,
            service=definition if isinstance(definition, str) else definition.name,
        )
        return self._scheduler.start_call(
            "context.list", ("stet.objects", "list"), query, lambda it: read(ListPage, it)
        )


# The classes from here to `_Extension` are only for annotations, and have no instances.


class Context(Features, Timed, restate.Context):
    """The context of a service's handler."""


class _Reading:
    if TYPE_CHECKING:

        @overload
        def get(self, name: State[T]) -> RestateDurableFuture[T | None]: ...
        @overload
        def get(
            self,
            name: str,
            serde: Serde[T] = ...,
            type_hint: type[T] | None = None,
            entry_name: str | None = None,
        ) -> RestateDurableFuture[T | None]: ...
        def get(self, *args: Any, **options: Any) -> Any: ...


class ObjectSharedContext(_Reading, Context, restate.ObjectSharedContext):
    """The context of an object's shared handler."""


class ObjectContext(_Reading, Context, restate.ObjectContext):
    """The context of an object's exclusive handler."""

    if TYPE_CHECKING:

        @overload
        def set(self, name: State[T], value: T) -> None: ...
        @overload
        def set(
            self, name: str, value: T, serde: Serde[T] = ..., entry_name: str | None = None
        ) -> None: ...
        def set(self, *args: Any, **options: Any) -> None: ...

        def clear(self, name: State[Any] | str, entry_name: str | None = None) -> None: ...


class WorkflowContext(ObjectContext, restate.WorkflowContext):
    """The context of a workflow's main handler."""


class WorkflowSharedContext(ObjectSharedContext, restate.WorkflowSharedContext):
    """The context of a workflow's other handlers."""


class _Extension(Features):
    """Forwards all that is no feature of Stet to the SDK's context."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler

    def __getattr__(self, name: str) -> object:
        member = getattr(self._scheduler.context, name)
        if not callable(member) or name in ("request", "key"):
            return member
        return functools.partial(self._forward, name)

    def _forward(self, method: str, /, *args: object, **options: object) -> object:
        self._scheduler.require_usable(f"context.{method}")
        context, is_newest = self._scheduler.context, self._scheduler.is_newest_order
        if method in SENDS:
            args, options = send_arguments(method, args, options, is_newest)
        elif method in ("run", "run_typed") and self._scheduler.rounds is not None:
            return getattr(_sdk_runs, method)(context, *args, **options)
        function = getattr(context, method)
        try:
            return function(*args, **options)
        except TypeError as error:
            # Only a failed call pays for reading the signature.
            if is_newest and method != "run_typed" and "unexpected keyword argument" in str(error):
                known = [*options_of(function), *(["at"] if method in SENDS else [])]
                refuse_unknown(options, f"context.{method}", known)
            raise

    def sleep(self, delta: timedelta | datetime, *args: object, **options: object) -> object:
        if isinstance(delta, datetime) or not is_for_sdk(delta, self._scheduler.is_newest_order):
            delta = time_until(delta)
        return self._forward("sleep", delta, *args, **options)

    def get(self, name: State[Any] | str, *args: object, **options: object) -> object:
        if isinstance(name, State):
            return self._forward("get", name.name, name.serde)
        return self._forward("get", name, *args, **options)

    def set(self, name: State[Any] | str, value: object, *args: object, **options: object) -> None:
        if isinstance(name, State):
            self._forward("set", name.name, value, name.serde)
        else:
            self._forward("set", name, value, *args, **options)

    def clear(self, name: State[Any] | str, entry_name: str | None = None) -> None:
        self._forward("clear", name.name if isinstance(name, State) else name, entry_name)


#: A context of the SDK keeps its extension under this name, since each attempt has one loop.
_EXTENSION = "_stet_extension"


async def host[T](context: restate.Context, handler: Callable[[Any], Awaitable[T]]) -> T:
    """Runs a handler of the library with its context."""
    if is_mock(context) or hasattr(context, _EXTENSION):
        # Another handler calls this one as a function, or a context manager has used `extend`.
        return await handler(extend(context))
    rounds = Rounds(context, is_hosted=True)
    return await rounds.host(lambda: handler(_attach(context, rounds)))


def rounds_of(context: restate.Context) -> Rounds | None:
    extension: _Extension | None = getattr(context, _EXTENSION, None)
    return None if extension is None else extension._scheduler.rounds


def _attach(context: restate.Context, rounds: Rounds) -> _Extension:
    extension = _Extension(Scheduler(context, rounds))
    setattr(context, _EXTENSION, extension)
    return extension


@overload
def extend(context: restate.WorkflowContext) -> WorkflowContext: ...
@overload
def extend(context: restate.WorkflowSharedContext) -> WorkflowSharedContext: ...
@overload
def extend(context: restate.ObjectContext) -> ObjectContext: ...
@overload
def extend(context: restate.ObjectSharedContext) -> ObjectSharedContext: ...
@overload
def extend(context: restate.Context) -> Context: ...
def extend(context: restate.Context) -> object:
    """Adds the features of Stet to a plain context of the SDK, and lets both wait side by side."""
    if isinstance(context, Features):
        return context
    if is_mock(context):
        return _Extension(Scheduler(context, None))
    if not hasattr(context, _EXTENSION):
        require_working_sdk()
        rounds = Rounds(context, is_hosted=False)
        _tasks.family.set(rounds.loop.family)
        _branches.current.set(rounds.loop.root)
        _attach(context, rounds)
    return getattr(context, _EXTENSION)
