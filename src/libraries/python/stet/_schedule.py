"""The option `schedule` of a handler, and the metadata `stet.schedule` that it stands for."""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, Literal

from restate.serde import Serde

from ._durations import print_duration
from ._json import present
from ._options import names_options


@names_options()
@dataclass(frozen=True, kw_only=True)
class Schedule:
    """Says when Stet calls a handler, once it is registered with `--apply-rules`."""

    cron: str | None = None
    """The fields are minute, hour, day, month and weekday: `0 9 * * MON-FRI`."""
    zone: str = "UTC"
    """The IANA time zone of `cron`, such as `Europe/Berlin`."""
    every: timedelta | None = None
    offset: timedelta | None = None
    input: object = None
    name: str | None = None
    """It is unique in the cluster. The default is `Service.handler`, followed by tenant and key."""
    key: str | None = None
    """An object needs a key. `{due}` stands for the due time, and is a workflow's default."""
    tenant: str | None = None
    """The scope of the calls, which a service with tenants needs."""
    jitter: timedelta | None = None
    """Each call is up to this much later."""
    overlap: Literal["skip", "queue-one", "queue-all", "cancel", "allow"] | None = None
    """Says what happens if the previous call still runs. The default is `skip`."""
    catch_up: Literal["none", "last", "all"] | None = None
    """Says which times are called that passed while no node ran. The default is `last`."""
    catch_up_window: timedelta | None = None
    pause_after_failures: int | None = None


def schedule_metadata(
    given: Schedule | Sequence[Schedule], serde: Serde[Any], owner: str
) -> dict[str, str]:
    """Checks the input with `serde`. The server checks the other values at the registration."""
    schedules = given if isinstance(given, Sequence) and not isinstance(given, str) else [given]
    entries = [_to_json(each, serde, f"{owner}: its schedule") for each in schedules]
    return {"stet.schedule": json.dumps(entries, separators=(",", ":"))} if entries else {}


def _to_json(schedule: object, serde: Serde[Any], owner: str) -> object:
    if not isinstance(schedule, Schedule):
        raise TypeError(f'{owner} must be like stet.Schedule(cron="0 3 * * *"), or [] for none')
    if (schedule.cron is None) == (schedule.every is None):
        raise TypeError(f"{owner} needs either cron or every")
    if not schedule.zone:
        raise TypeError(f"{owner} has no value for zone")
    try:
        payload = b"" if schedule.input is None else serde.serialize(schedule.input)
        serde.deserialize(payload)
        value = json.loads(payload) if payload else None
    except (TypeError, ValueError) as error:
        raise TypeError(f"{owner} needs a JSON input that the handler accepts. {error}") from error
    return present(
        name=schedule.name,
        key=schedule.key,
        scope=schedule.tenant,
        cron=schedule.cron,
        zone=None if schedule.zone == "UTC" else schedule.zone,
        every=print_duration(schedule.every, "every"),
        offset=print_duration(schedule.offset, "offset"),
        jitter=print_duration(schedule.jitter, "jitter"),
        overlap=schedule.overlap,
        catch_up=schedule.catch_up,
        catch_up_window=print_duration(schedule.catch_up_window, "catch_up_window"),
        pause_after_failures=schedule.pause_after_failures,
        json=value,
    )
