"""Defines the private service that runs the items of a fan-out."""

from collections.abc import Awaitable, Callable
from datetime import timedelta
from typing import Any, Literal, Protocol, Unpack, overload

import restate

from ._context import Context
from ._definitions import HandlerOptions, JobOptions, Service
from ._fan_out import Task
from ._fan_out_parts import run_part
from ._limit import Unit
from ._options import names_options
from ._serde import TypedSerde


class _Decorator(Protocol):
    @overload
    def __call__[Item, Value](
        self, function: Callable[[Context, Item], Awaitable[Value]], /
    ) -> Task[Item, Value]: ...
    @overload
    def __call__[Item, Value](
        self, function: Callable[[Context, Item], Value], /
    ) -> Task[Item, Value]: ...


@names_options(HandlerOptions, restate.Service.handler)
def task(
    name: str,
    *,
    scope: Literal["confined", "none"] = "confined",
    idempotency_retention: timedelta | None = None,
    **options: Unpack[JobOptions[Unit]],
) -> _Decorator:
    """Defines the work for one item of `fan_out`. It takes the options of a handler.

    Args:
        scope: Items run in their caller's scope. By default they need one, and reach only that.
    """
    if not isinstance(name, str):
        raise TypeError('A task needs a name, as in @stet.task("ImportRow")')
    if scope not in ("confined", "none"):
        raise TypeError(f'The task {name} needs the scope "confined" or "none"')
    if options.keys() & {"input_serde", "output_serde"}:
        raise TypeError(f"The task {name} takes and returns JSON, so it can have no serde")

    def decorate(function: Callable[[Context, Any], Any]) -> Task[Any, Any]:
        service = Service(name, scope="inherit" if scope == "none" else scope, ingress_private=True)
        service.handler("item", idempotency_retention=idempotency_retention, **options)(function)

        # A part that waits suspends soon, since its items may need its slot of the tenant's limit.
        @service.handler(
            "fanOut",
            inactivity_timeout=timedelta(seconds=1),
            output_serde=TypedSerde(),
        )
        async def run(context: Context, part: Any) -> Any:
            return await run_part(context, name, part)

        return Task(name, service._sdk)

    return decorate
