"""The metadata that the library writes, as a deployment's manifest has it."""

import asyncio
import json
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Any, Literal

import pydantic
import pytest
import restate
import stet

from services import Order, count, paid, turns, users
from shop import Reply, title

ORDER = {"library.order": "3"}

MINUTE = timedelta(minutes=1)
NAN = float("nan")
untyped: Any = stet


@dataclass(frozen=True)
class Cart:
    user: str
    orders: list[Order]
    parent: Cart | None = None


def discover(definition: restate.Servable) -> Any:
    accept = (b"accept", b"application/vnd.restate.endpointmanifest.v4+json")
    scope = {"type": "http", "path": "/discover", "http_version": "2", "headers": [accept]}
    sent: asyncio.Queue[Any] = asyncio.Queue()
    asyncio.run(restate.app([definition])(scope, None, sent.put))
    sent.get_nowait()
    return json.loads(sent.get_nowait()["body"])["services"][0]


def rules_of(name: str) -> list[Any]:
    rules = json.loads(stet.metadata()["stet.rules"])
    return [rule for rule in rules if rule["pattern"].split("/")[0] == name]


def test_a_limit_becomes_a_rule_for_each_of_its_levels() -> None:
    stet.limit(
        "whole",
        concurrency=50,
        rate=[stet.Rate(500, per=MINUTE, burst=5), stet.Rate(9_000, "tokens", per=1.5 * MINUTE)],
        each=stet.Rule(
            budget=stet.Budget(20_000, "tokens", per="month"),
            when_spent="refuse",
            time_zone="Asia/Tokyo",
        ),
        each_key=stet.Rule(budget=stet.Budget(3, per="hour"), max_wait=2 * MINUTE, max_waiting=0),
    )

    assert rules_of("whole") == [
        {
            "pattern": "whole",
            "back_off_on": ["PROVIDER_BUSY"],
            "concurrency": 50,
            "rates": ["500/1m", "9000tokens/1m30s"],
            "burst": ["5"],
            "units": ["tokens"],
        },
        {
            "pattern": "whole/*",
            "scoped": True,
            "budgets": ["20000tokens/1mo"],
            "when_spent": "refuse",
            "time_zone": "Asia/Tokyo",
        },
        {"pattern": "whole/*/*", "budgets": ["3/1h"], "max_wait": "2m", "max_waiting": 0},
    ]


def test_keys_are_no_scopes_and_a_limit_without_settings_sets_nothing() -> None:
    stet.limit("keys", each_key=stet.Rule(concurrency=1))
    stet.limit("theirs", units=["tokens"], each=stet.Rule())

    assert rules_of("keys")[-1] == {"pattern": "keys/*", "concurrency": 1}
    assert list(rules_of("keys")[0].items())[-1] == ("units", [])
    assert rules_of("theirs") == [
        {"pattern": "theirs", "units": ["tokens"]},
        {"pattern": "theirs/*", "scoped": True},
    ]


def test_a_second_declaration_does_not_take_the_settings_away() -> None:
    stet.limit("twice", concurrency=1)
    stet.limit("twice", units=["tokens"])

    with pytest.raises(TypeError, match="declared twice"):
        stet.limit("twice", concurrency=2)
    assert rules_of("twice")[0]["concurrency"] == 1
    assert rules_of("twice")[0]["units"] == ["tokens"]


def test_each_option_of_an_object_and_of_its_handlers_becomes_its_metadata() -> None:
    model = stet.limit("open", units=["tokens"], each=stet.Rule(), each_key=stet.Rule())
    chat = stet.VirtualObject(
        "Chat",
        expires_after=timedelta(days=400),
        on_expiry="archive",
        index=[title, count],
        priority=4,
        metadata={"team": "chat"},
    )

    @chat.handler()
    async def archive(ctx: stet.ObjectContext) -> None: ...

    @chat.handler(
        limit=model.of("{scope}", "{$.parent.user}"),
        cost={"tokens": "{$.orders[0].orderId}"},
        used={"tokens": "{$.tokens}"},
        debounce=stet.Debounce(quiet=timedelta(seconds=5), max_wait=MINUTE),
        group=["{key}", "{$.user}"],
        about=["user", "first=orders[0].orderId"],
        ingress_private=True,
    )
    async def ask(ctx: stet.ObjectContext, cart: Cart) -> Reply:
        return Reply(1)

    @chat.handler(
        batch=stet.Batch(max=9, max_wait=timedelta(milliseconds=50)),
        concurrency=2,
        rate=stet.Rate(5, per=timedelta(seconds=1)),
    )
    async def add(ctx: stet.ObjectContext, items: list[str]) -> None: ...

    @chat.handler("view", kind="shared", singleton="join", group="all")
    async def show(ctx: stet.ObjectSharedContext) -> None: ...

    described = discover(chat)

    assert described["metadata"] | {"stet.rules": ""} == {
        "team": "chat",
        "stet.scope": "confined",
        "stet.expires-after": "400d",
        "stet.on-expiry": "archive",
        "stet.index": "title, count=turns.length",
        "stet.priority": "4",
        "stet.rules": "",
    }
    first, second, third, fourth = described["handlers"]
    assert (first["ty"], second["ingressPrivate"]) == ("EXCLUSIVE", True)
    assert second["metadata"] == ORDER | {
        "stet.limit": "open/{scope}/{$.parent.user}",
        "stet.cost": "tokens={$.orders[0].orderId}",
        "stet.used": "tokens={$.tokens}",
        "stet.debounce": "quiet=5s, max-wait=1m",
        "stet.group": "{key}/{$.user}",
        "stet.about": "user, first=orders[0].orderId",
    }
    assert third["metadata"] == ORDER | {
        "stet.batch": "max=9, max-wait=50ms",
        "stet.concurrency": "2",
        "stet.rate": "5/1s",
    }
    assert (fourth["name"], fourth["ty"]) == ("view", "SHARED")
    assert fourth["metadata"] == ORDER | {"stet.singleton": "join", "stet.group": "all"}


def test_a_workflow_has_one_main_handler_and_a_service_without_tenants_no_scope() -> None:
    signup = stet.Workflow("Signup", scope="none")

    @signup.main()
    async def run(ctx: stet.WorkflowContext) -> None: ...

    @signup.handler()
    async def status(ctx: stet.WorkflowSharedContext) -> None: ...

    described = discover(signup)

    assert [handler["ty"] for handler in described["handlers"]] == ["WORKFLOW", "SHARED"]
    assert "stet.scope" not in described["metadata"]


@pytest.mark.parametrize("scope", [None, "None"])
def test_an_unknown_scope_gets_a_warning(scope: object, caplog: pytest.LogCaptureFixture) -> None:
    untyped.Service("Stock", scope=scope)

    assert f"unknown scope {scope!r}" in caplog.text
    assert caplog.text.endswith('"shared", "none"\n')


@pytest.mark.parametrize(
    ("scope", "written", "result"),
    [
        ("confined", "shared", "confined"),
        ("inherit", "confined", "inherit"),
        ("confined", "confined", "confined"),
        ("none", "shared", "shared"),
    ],
)
def test_a_scope_in_metadata_that_has_no_effect_gets_a_warning(
    scope: str, written: str, result: str, caplog: pytest.LogCaptureFixture
) -> None:
    stock = untyped.Service("Stock", scope=scope, metadata={"stet.scope": written})

    text = f'The service Stock is "{result}", whatever its metadata says. Write scope="{written}"'
    assert caplog.messages == ([] if result == written else [f"{text} instead"])
    assert discover(stock)["metadata"]["stet.scope"] == result


class Address(pydantic.BaseModel):
    zip_code: str = pydantic.Field(alias="zip", description="Five digits")
    forward: "Address | None" = None  # noqa: UP037


@dataclass(frozen=True)
class Parcel:
    speed: Literal["slow", "fast"]
    due: datetime
    to: list[Address]
    weights: dict[str, float]
    inner: Parcel | None = None
    count: int = 1


def test_a_tool_has_its_name_its_docstring_and_the_schema_of_its_input() -> None:
    post = stet.Service("Post")

    @post.handler(tool=stet.Tool("send_parcel", once=True))
    async def send(ctx: stet.Context, parcel: Parcel) -> None:
        """Sends a parcel."""

    @post.handler("find", tool="find")
    async def look_up(ctx: stet.Context, address: Address) -> None: ...

    @post.handler(tool="count")
    async def count_all(ctx: stet.Context) -> None: ...

    first, second, third = discover(post)["handlers"]

    assert first["metadata"] == ORDER | {"stet.tool": "send_parcel", "stet.tool.once": "true"}
    assert first["metadata"] == ORDER | stet.handler_metadata(
        Parcel, tool=stet.Tool("send_parcel", once=True)
    )
    assert first["documentation"] == "Sends a parcel."
    schema = first["input"]["jsonSchema"]
    definitions = schema.pop("$defs")
    assert schema == {
        "type": "object",
        "properties": {
            "speed": {"enum": ["slow", "fast"]},
            "due": {"type": "string", "format": "date-time"},
            "to": {"type": "array", "items": {"$ref": "#/$defs/Address"}},
            "weights": {"type": "object", "additionalProperties": {"type": "number"}},
            "inner": {"anyOf": [{"$ref": "#/$defs/Parcel"}, {"type": "null"}], "default": None},
            "count": {"type": "integer", "default": 1},
        },
        "required": ["speed", "due", "to", "weights"],
    }
    assert definitions["Parcel"] == schema
    address = definitions["Address"]["properties"]
    assert address["zip"]["description"] == "Five digits"
    forward = address["forward"]["anyOf"][0]["$ref"]
    assert definitions[forward.removeprefix("#/$defs/")] == definitions["Address"]
    assert second["input"]["jsonSchema"]["required"] == ["zip"]
    assert (third["metadata"], third["input"]) == (ORDER | {"stet.tool": "count"}, {})


def test_the_handler_for_on_failure_is_private_and_has_the_kind_of_its_job() -> None:
    cart = stet.VirtualObject("Cart")
    cart.handler("read", kind="shared", on_failure=lambda *_: None)(lambda ctx: None)

    assert [
        (it["name"], it["ty"], it.get("ingressPrivate")) for it in discover(cart)["handlers"]
    ] == [("read", "SHARED", None), ("read_on_failure", "SHARED", True)]


def define_untyped_tool() -> None:
    @stet.Service("Shop").handler(tool="buy")
    async def buy(ctx: stet.Context, cart: Any) -> None: ...


def define(**options: Any) -> None:
    @stet.Service("Shop").handler(**options)
    async def buy(ctx: stet.Context, cart: Cart) -> Reply:
        return Reply(1)


def define_with_bytes() -> None:
    @stet.Service("Shop").handler()
    async def buy(ctx: stet.Context, data: list[bytes]) -> None: ...


def define_plain(function: Any, service: stet.Service | None = None, **options: Any) -> None:
    (service or stet.Service("Shop")).handler("buy", **options)(function)


def define_taken_name() -> None:
    service = stet.Service("Shop")
    service.handler("buy_on_failure")(lambda ctx: None)
    define_plain(lambda ctx: None, service, on_failure=print)


KILL = restate.InvocationRetryPolicy(on_max_attempts="kill")
MISTAKES: dict[str, Callable[[], object]] = {
    "needs a first parameter ctx": lambda: define_plain(lambda order_id: None),
    "Put several values into a dataclass": lambda: define_plain(lambda ctx, to, text: None),
    "cannot be a generator": lambda: define_plain(lambda ctx: (yield)),
    "so it must be async": lambda: define_plain(lambda ctx: None, output_serde=object()),
    "max_attempts must be a whole number": lambda: stet.Retry(max_attempts=0),
    "initial_interval must be": lambda: untyped.Retry(max_attempts=1, initial_interval=None),
    "max_interval must be": lambda: untyped.Retry(max_attempts=1, max_interval=5),
    "The service Shop: retry must be": lambda: untyped.Service("Shop", retry=3),
    "on_error must be a function": lambda: define(on_error="log"),
    "on_failure must be a function of": lambda: define(on_failure=lambda error: None),
    "Use the option retry instead": lambda: define(on_failure=print, invocation_retry_policy=KILL),
    "Give singleton to the handler": lambda: define_plain(
        lambda ctx: None, stet.Service("Shop", singleton="join"), on_failure=print
    ),
    "needs the name buy_on_failure": define_taken_name,
    "Shop/buy, group: $.usr is no string": lambda: define(singleton="join", group="{$.usr}"),
    '"user" is no template': lambda: define(limit=users.of("{scope}", "user")),
    "about: orders is no string": lambda: define(about=["orders"]),
    "orders[0].order_id is no": lambda: define(about=["orders[0].order_id"]),
    "cost: {$.user} is no number in Cart": lambda: define(limit=paid, cost={"tokens": "{$.user}"}),
    "used: {$.n} is no number in Reply": lambda: define(
        limit=paid, cost={"tokens": 1}, used={"tokens": "{$.n}"}
    ),
    "cost must have the units of the limit paid: tokens": lambda: define(limit=paid),
    "write users.of(…)": lambda: define(limit=users),
    "its input must be a list": lambda: define(batch=stet.Batch()),
    "only one of debounce": lambda: define(singleton="join", batch=stet.Batch()),
    "has group, which needs": lambda: define(group="{key}"),
    "need the option limit": lambda: define(cost={"tokens": 1}),
    "belong into that": lambda: define(limit=paid, cost={"tokens": 1}, concurrency=1),
    "concurency": lambda: define(concurency=1),
    "bytes, which JSON cannot carry. Use a str": define_with_bytes,
    "tuple[int, str], which JSON cannot carry. Use a dataclass, or tuple[T, ...]": lambda: (
        stet.State("a", tuple[int, str])
    ),
    "dict[int, str], which JSON cannot carry. Use str for the keys": lambda: stet.State(
        "a", dict[int, str]
    ),
    "price: Stet would compare a Decimal as text. Index an int": lambda: stet.metadata(
        index=[stet.State("price", Decimal)]
    ),
    "at: Stet would compare a datetime as text": lambda: stet.metadata(
        index=[stet.State("all", list[datetime]).field("at", "[0]", datetime | None)]
    ),
    "cost: Stet would compare a Decimal": lambda: stet.State("cost", Decimal).gte(Decimal(20)),
    "A limit has None for concurrency": lambda: untyped.limit("a", concurrency=None),
    "A limit has None for max_wait": lambda: untyped.Rule(max_wait=None),
    "A limit has nan for concurrency": lambda: untyped.Rule(concurrency=NAN),
    "A limit has '5' for max_waiting": lambda: untyped.Rule(max_waiting="5"),
    "A rate has nan for amount": lambda: untyped.Rate(NAN, per=MINUTE),
    "A budget has None for amount": lambda: untyped.Budget(None, per="day"),
    "It takes hour, day, month": lambda: untyped.Budget(1, per="monthly"),
    "Shop/buy has None for rate": lambda: define(rate=None),
    "Shop/buy has nan for concurrency": lambda: define(concurrency=NAN),
    "give the option to a handler": lambda: stet.Service("Shop", about=["user"]),
    "about: usr is no string": lambda: stet.handler_metadata(Cart, about=["usr"]),
    'has no handler "gone"': lambda: restate.app([stet.VirtualObject("A", on_expiry="gone")]),
    "The index cannot have turns": lambda: stet.VirtualObject("A", index=[turns]),
    "The state turns has no": lambda: turns.field("first", "[0].txt", str),
    '"a/b" cannot name a limit': lambda: stet.limit("a/b"),
    "expires_after must be a positive timedelta": lambda: untyped.metadata(expires_after="30d"),
    "Shop/buy is a tool, so its input needs a type": define_untyped_tool,
    "Shop/buy needs a name for its tool": lambda: define(tool="buy now"),
    "a built-in tool has that name": lambda: define(tool="wait_for_result"),
    'no option "indexes"': lambda: untyped.metadata(indexes=[]),
}


@pytest.mark.parametrize("message", MISTAKES)
def test_a_mistake_is_refused_at_import(message: str) -> None:
    with pytest.raises(TypeError) as refusal:
        MISTAKES[message]()

    assert message in str(refusal.value)
