"""Defines services, objects and workflows of the SDK from typed options."""

import contextlib
import functools
import inspect
import logging
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from datetime import timedelta
from typing import (
    Any,
    Concatenate,
    Generic,
    Literal,
    ParamSpec,
    Protocol,
    TypeVar,
    Unpack,
    overload,
)

import restate
from restate import InvocationRetryPolicy, TerminalError
from restate.handler import TypeHint
from restate.serde import Serde

from . import _hints
from ._context import (
    Context,
    ObjectContext,
    ObjectSharedContext,
    WorkflowContext,
    WorkflowSharedContext,
)
from ._failures import FailureOptions, Failures, Retry
from ._jobs import (
    FAILURE_OF_METADATA,
    ON_FAILURE_SUFFIX,
    Failure,
    Job,
    KeptInput,
    as_one_step,
    failure_handler,
    still_plain,
)
from ._limit import Unit
from ._metadata import (
    CALL_OPTIONS,
    CallOptions,
    ScopeRule,
    Tool,
    call_metadata,
    metadata,
    tool_metadata,
)
from ._options import names_options
from ._readable import require_readable
from ._rounds import ORDER, ORDER_METADATA
from ._running_steps import time_limit_of
from ._schedule import Schedule, schedule_metadata
from ._schema import json_schema
from ._sdk_check import require_working_sdk
from ._serde import PayloadSerde, checked_json
from ._state import Field

T = TypeVar("T")
Input = ParamSpec("Input")
Given_co = TypeVar("Given_co", covariant=True)
_Handler = Callable[Concatenate[Any, Input], Coroutine[Any, Any, T]]
_GROUPINGS = frozenset({"debounce", "batch", "singleton"})


class _Decorator(Protocol[Given_co]):
    """Takes an async function, or a plain one, which then runs as one step in a thread."""

    @overload
    def __call__(
        self, function: Callable[Concatenate[Given_co, Input], Awaitable[T]], /
    ) -> _Handler[Input, T]: ...
    @overload
    def __call__(
        self, function: Callable[Concatenate[Given_co, Input], T], /
    ) -> _Handler[Input, T]: ...


class _Options(CallOptions[Unit], FailureOptions, Generic[Unit], total=False):
    """Adds the options that the SDK has for both services and handlers."""

    metadata: Mapping[str, str]
    inactivity_timeout: timedelta
    abort_timeout: timedelta
    journal_retention: timedelta
    ingress_private: bool
    invocation_retry_policy: InvocationRetryPolicy
    invocation_context_managers: list[Callable[[], AbstractAsyncContextManager[None]]]


class _ServiceOptions(_Options[Unit], Generic[Unit], total=False):
    description: str
    idempotency_retention: timedelta


class JobOptions(_Options[Unit], Generic[Unit], total=False):
    on_failure: Callable[[Any, Any, Failure], object]
    """Runs as a call of its own after the final failure, with a context, the input and the failure.
    It does not run after a cancellation or a kill."""


class HandlerOptions(JobOptions[Unit], Generic[Unit], total=False):
    tool: str | Tool
    """Offers the handler to MCP clients, under this name."""
    schedule: Schedule | Sequence[Schedule]
    """Stet calls the handler at these times."""
    accept: str
    content_type: str
    input_serde: Serde[Any]
    output_serde: Serde[Any]


@dataclass(frozen=True)
class _WrongInput:
    problem: str


class _InputSerde(PayloadSerde[object]):
    """Passes a wrong input on to the handler's wrapper, since the SDK would answer it with 500."""

    def serialize(self, obj: object) -> bytes:
        """A model whose usual JSON the handler would refuse is sent in a form that it accepts."""
        payload = super().serialize(obj)
        if isinstance(self.deserialize(payload), _WrongInput):
            with contextlib.suppress(TypeError):
                return super().serialize(checked_json(self._hint, obj, self._owner))
        return payload

    def deserialize(self, buf: bytes) -> object:
        try:
            return super().deserialize(buf)
        except ValueError as error:
            return _WrongInput(str(error))
        except RecursionError:
            return _WrongInput("The input is wrong: it is nested too deeply")


class _Definition:
    """Holds a definition of the SDK, which `restate.app` serves."""

    _sdk: restate.Service | restate.VirtualObject | restate.Workflow

    def __init__(
        self, kind: Any, name: str, settings: Mapping[str, Any], options: Mapping[str, Any]
    ) -> None:
        require_working_sdk()
        self.name = name
        self._on_expiry = settings.get("on_expiry")
        self._options = options
        _failure_options(options, f"The service {name}")
        own, others = _split(options)
        written = others.get("metadata", {}).get("stet.scope")
        others["metadata"] = {**others.get("metadata", {}), **metadata(**settings, **own)}
        # Released versions have accepted this, and letting the metadata win would move their data.
        if written not in (None, scope := others["metadata"].get("stet.scope")):
            text = 'The service %s is "%s", whatever its metadata says. Write scope="%s" instead'
            logging.getLogger("stet").warning(text, name, scope, written)
        self._sdk = kind(name, **others)

    def __restate_services__(self) -> Iterable[restate.Servable]:
        if self._on_expiry is not None and self._on_expiry not in self._sdk.handlers:
            raise TypeError(f'on_expiry: {self.name} has no handler "{self._on_expiry}"')
        return (self._sdk,)

    def _decorator(
        self, register: Callable[..., Any], name: str | None, options: Mapping[str, Any]
    ) -> _Decorator[Any]:
        if callable(name):
            raise TypeError(f"A handler of {self.name} lacks the parentheses of its decorator")

        def decorate(function: Any) -> Any:
            own_name = name or function.__name__
            owner = f"The handler {self.name}/{own_name}"
            failures = _failure_options({**self._options, **options}, owner)
            added = self._add(register, own_name, function, options, failures)
            return added if inspect.iscoroutinefunction(function) else still_plain(function, added)

        return decorate

    def _add(
        self,
        register: Callable[..., Any],
        name: str,
        function: Any,
        options: Mapping[str, Any],
        failures: FailureOptions,
    ) -> Any:
        owner = f"The handler {self.name}/{name}"
        if not inspect.iscoroutinefunction(function):
            if "output_serde" in options:
                raise TypeError(f"{owner} has an output_serde, so it must be async")
            function = as_one_step(
                function, name, owner, time_limit_of({**self._options, **options})
            )
        signature = inspect.signature(function, eval_str=True)
        inputs = [each.annotation for each in signature.parameters.values()][1:]
        if len(inputs) > 1:
            remedy = "Put several values into a dataclass"
            raise TypeError(f"{owner} must take a context and at most one input. {remedy}")
        input_type, output_type = (*inputs, None)[0], signature.return_annotation
        own, others = _split(options)
        of_calls = call_metadata(own, input_type, output_type, owner)
        of_tool = tool_metadata(others.pop("tool", None), owner)
        others["metadata"] = {**others.get("metadata", {}), **of_calls, **of_tool}
        others["metadata"][ORDER_METADATA] = ORDER
        if "schedule" in others:
            serde = others.get("input_serde") or PayloadSerde(input_type, "The input")
            others["metadata"] |= schedule_metadata(others.pop("schedule"), serde, owner)
        described = None
        if "input_serde" not in others:
            require_readable(input_type, f"{owner} has no input_serde, and its input")
            others["input_serde"] = _InputSerde(input_type, "The input")
            if inputs and "stet.tool" in others["metadata"]:
                described = _described_input(input_type, owner)
        if "output_serde" not in others:
            require_readable(output_type, f"{owner} has no output_serde, and its result")
            others["output_serde"] = PayloadSerde(output_type, "The result")
        has_on_failure = others.pop("on_failure", None) is not None
        has_managers = any(it.get("invocation_context_managers") for it in (self._options, options))
        output = others["output_serde"]
        job = Job(self.name, name, function, failures, output, has_on_failure, has_managers)
        registered = register(name=name, **others)(_with_features(job))
        io = self._sdk.handlers[name].handler_io
        if described is not None:
            io.input_type = described
        if has_on_failure:
            self._add_on_failure(job, options, io.input_serde if inputs else None)
            io.input_serde = KeptInput(io.input_serde)
        return registered

    def _add_on_failure(
        self, job: Job, options: Mapping[str, Any], serde: Serde[Any] | None
    ) -> None:
        """The added handler lacks the job's `retry`, so that it outlasts an outage."""
        owner, name = f"The handler {self.name}/{job.name}", job.name + ON_FAILURE_SUFFIX
        for each in (self._options, options):
            if getattr(each.get("invocation_retry_policy"), "on_max_attempts", None) == "kill":
                problem = "has on_failure, which does not run after the kill of its retry policy"
                raise TypeError(f"{owner} {problem}. Use the option retry instead")
        for grouping in _GROUPINGS & self._options.keys():
            problem = f"has on_failure, whose calls its service's {grouping} would combine"
            raise TypeError(f"{owner} {problem}. Give {grouping} to the handler")
        if name in self._sdk.handlers:
            raise TypeError(f"{owner} has on_failure, which needs the name {name}. Rename that")

        def read(data: bytes) -> object:
            return None if serde is None else _require_right(serde.deserialize(data))

        kept = {it: options[it] for it in options.keys() & {"kind", "invocation_context_managers"}}
        failures = job.options.copy()
        failures.pop("retry", None)
        function = failure_handler(options["on_failure"], read, owner, time_limit_of(self._options))
        kept |= {"ingress_private": True, "metadata": {FAILURE_OF_METADATA: job.name}}
        self._add(self._sdk.handler, name, function, kept, failures)


def _described_input(hint: object, owner: str) -> TypeHint[Any]:
    """Returns what the SDK's discovery takes the schema of a tool's input from."""
    if any(_hints.kind_of(each) == "any" for each in _hints.alternatives(hint)):
        raise TypeError(f"{owner} is a tool, so its input needs a type other than Any")
    schema = json_schema(hint)
    return TypeHint(annotation=object, generate_json_schema=lambda: schema)


def _with_features(job: Job) -> Callable[..., Awaitable[object]]:
    @functools.wraps(job.function)
    async def handler(context: restate.Context, *given: object) -> object:
        if given and isinstance(given[0], _WrongInput):
            place = f"{job.service}/{job.name} {context.request().id}"
            logging.getLogger("stet").warning("%s: %s", place, given[0].problem)
            failures = Failures(context, job.service, job.name, job.options)
            await failures.report(TerminalError(given[0].problem, 400), None, 1, is_final=True)
        return await job.run(context, *map(_require_right, given))

    return handler


def _require_right(given: object) -> object:
    if isinstance(given, _WrongInput):
        raise TerminalError(given.problem, 400)
    return given


def _failure_options(options: Mapping[str, Any], owner: str) -> FailureOptions:
    found: Any = {it: options[it] for it in FailureOptions.__annotations__ if it in options}
    for name, value in found.items():
        if name == "retry" and not isinstance(value, Retry):
            raise TypeError(f"{owner}: retry must be like stet.Retry(max_attempts=3)")
        if name != "retry" and not callable(value):
            raise TypeError(f"{owner}: {name} must be a function")
    checked: FailureOptions = found
    return checked


def _split(options: Mapping[str, Any]) -> tuple[Any, dict[str, Any]]:
    """Separates the options of calls from those of the SDK, and drops those for failures."""
    own = {name: value for name, value in options.items() if name in CALL_OPTIONS}
    taken = own.keys() | FailureOptions.__annotations__.keys()
    return own, {name: value for name, value in options.items() if name not in taken}


@names_options(_ServiceOptions, restate.Service)
class Service(_Definition):
    """Like `restate.Service`. By default, each call needs a scope, and reaches only its own."""

    _sdk: restate.Service

    def __init__(
        self, name: str, *, scope: ScopeRule = "confined", **options: Unpack[_ServiceOptions[Unit]]
    ) -> None:
        super().__init__(restate.Service, name, {"scope": scope}, options)

    @names_options(HandlerOptions, restate.Service.handler)
    def handler(
        self,
        name: str | None = None,
        *,
        idempotency_retention: timedelta | None = None,
        **options: Unpack[HandlerOptions[Unit]],
    ) -> _Decorator[Context]:
        """Adds a handler, and checks the templates of its options against its annotations."""
        register = functools.partial(self._sdk.handler, idempotency_retention=idempotency_retention)
        return self._decorator(register, name, options)


@names_options(_ServiceOptions, restate.VirtualObject)
class VirtualObject(_Definition):
    """Like `restate.VirtualObject`. By default, each call needs a scope, and reaches only its own.

    Args:
        index: The parts of the state by which `list` selects and sorts, up to 8.
        expires_after: Stet removes the state of an object that nobody has written for this long.
        on_expiry: The name of the exclusive handler that runs before an object expires.
    """

    _sdk: restate.VirtualObject

    def __init__(
        self,
        name: str,
        *,
        scope: ScopeRule = "confined",
        index: Sequence[Field[Any]] = (),
        expires_after: timedelta | Literal["never"] | None = None,
        on_expiry: str | None = None,
        state_preload: bool | list[str] | None = None,
        **options: Unpack[_ServiceOptions[Unit]],
    ) -> None:
        self.index = index
        expiry = {"expires_after": expires_after, "on_expiry": on_expiry}
        kind = functools.partial(restate.VirtualObject, state_preload=state_preload)
        super().__init__(kind, name, {"scope": scope, "index": index, **expiry}, options)

    @overload
    def handler(
        self,
        name: str | None = None,
        *,
        kind: Literal["exclusive"] = "exclusive",
        idempotency_retention: timedelta | None = None,
        state_preload: bool | list[str] | None = None,
        **options: Unpack[HandlerOptions[Unit]],
    ) -> _Decorator[ObjectContext]: ...
    @overload
    def handler(
        self,
        name: str | None = None,
        *,
        kind: Literal["shared"],
        idempotency_retention: timedelta | None = None,
        state_preload: bool | list[str] | None = None,
        **options: Unpack[HandlerOptions[Unit]],
    ) -> _Decorator[ObjectSharedContext]: ...
    @names_options(HandlerOptions, restate.VirtualObject.handler)
    def handler(self, name: str | None = None, **options: Any) -> _Decorator[Any]:
        """Adds a handler, and checks the templates of its options against its annotations."""
        return self._decorator(self._sdk.handler, name, options)


@names_options(_ServiceOptions, restate.Workflow)
class Workflow(_Definition):
    """Like `restate.Workflow`. By default, each call needs a scope, and reaches only its own.

    Args:
        index: The parts of the state by which `list` selects and sorts, up to 8.
    """

    _sdk: restate.Workflow

    def __init__(
        self,
        name: str,
        *,
        scope: ScopeRule = "confined",
        index: Sequence[Field[Any]] = (),
        state_preload: bool | list[str] | None = None,
        **options: Unpack[_ServiceOptions[Unit]],
    ) -> None:
        self.index = index
        kind = functools.partial(restate.Workflow, state_preload=state_preload)
        super().__init__(kind, name, {"scope": scope, "index": index}, options)

    @names_options(HandlerOptions, restate.Workflow.main)
    def main(
        self,
        name: str | None = None,
        *,
        workflow_retention: timedelta | None = None,
        state_preload: bool | list[str] | None = None,
        **options: Unpack[HandlerOptions[Unit]],
    ) -> _Decorator[WorkflowContext]:
        """Adds the handler that runs once for each key."""
        more = {"workflow_retention": workflow_retention, "state_preload": state_preload}
        return self._decorator(self._sdk.main, name, {**options, **more})

    @names_options(HandlerOptions, restate.Workflow.handler)
    def handler(
        self,
        name: str | None = None,
        *,
        idempotency_retention: timedelta | None = None,
        state_preload: bool | list[str] | None = None,
        **options: Unpack[HandlerOptions[Unit]],
    ) -> _Decorator[WorkflowSharedContext]:
        """Adds a shared handler."""
        more = {"idempotency_retention": idempotency_retention, "state_preload": state_preload}
        return self._decorator(self._sdk.handler, name, {**options, **more})
