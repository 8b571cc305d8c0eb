from datetime import timedelta

import stet
from pydantic import BaseModel

from database import Purchase, Session, Subscriber
from provider import post

shop = stet.Service("Shop", scope="none", retry=stet.Retry(max_attempts=3))


# A plain function runs in a thread, and from its start in each attempt.
@shop.handler()
def receipt(_ctx: stet.Context, key: str) -> None:
    with Session() as session:
        purchase = session.get_one(Purchase, key)
    mail = {"email": "books@example.com", "subject": "Receipt", "id": key, "cents": purchase.cents}
    post("/mails", key, mail)


class Signup(BaseModel):
    id: str
    email: str


def mark_failed(_ctx: stet.Context, signup: Signup, failure: stet.Failure) -> None:
    with Session.begin() as session:
        session.get_one(Subscriber, signup.id).failure = failure.message


# The delays are short, so that you can watch the job fail.
@shop.handler(
    retry=stet.Retry(max_attempts=3, initial_interval=timedelta(seconds=1)), on_failure=mark_failed
)
async def welcome(ctx: stet.Context, signup: Signup) -> None:
    coupon = await ctx.step("create coupon", post, "/coupons", signup.id, {"email": signup.email})
    mail = {"email": signup.email, "subject": "Welcome", "coupon": coupon}
    await ctx.step("send mail", post, "/mails", signup.id, mail)


@shop.handler(schedule=stet.Schedule(cron="0 3 * * *", zone="UTC"))
async def pay_out(ctx: stet.Context) -> None:
    await ctx.step("pay out", post, "/payouts", str(ctx.uuid()), {})


class Item(BaseModel):
    product: str
    cents: int


class OrderStatus(BaseModel):
    product: str
    payment_url: str
    is_paid: bool = False
    parcel: str | None = None


order = stet.Workflow("Order", scope="none")
STATUS = stet.State("status", OrderStatus)


@order.main()
async def place_order(ctx: stet.WorkflowContext, item: Item) -> None:
    key = ctx.key()
    bill = {"order": key, "cents": item.cents}
    payment_url = await ctx.step("request payment", post, "/payments", key, bill)
    status = OrderStatus(product=item.product, payment_url=payment_url)
    ctx.set(STATUS, status)
    payment = await ctx.promise("payment", type_hint=str).value()
    status.is_paid = True
    ctx.set(STATUS, status)
    shipment = {"order": key, "payment": payment, "speed": "standard"}
    status.parcel = await ctx.step("ship", post, "/shipments", key, shipment)
    ctx.set(STATUS, status)


@order.handler()
async def paid(ctx: stet.WorkflowSharedContext, payment: str) -> None:
    await ctx.promise("payment", type_hint=str).resolve(payment)


@order.handler()
async def order_status(ctx: stet.WorkflowSharedContext) -> OrderStatus | None:
    return await ctx.get(STATUS)


class Row(BaseModel):
    name: str = ""
    cents: str = ""


@stet.task("ImportRow", scope="none")
async def import_row(ctx: stet.Context, row: Row) -> None:
    if not row.name or not row.cents.isdecimal():
        raise stet.TerminalError("It needs a name, and a price in cents")
    await ctx.step("save product", post, "/products", str(ctx.uuid()), row.model_dump())


product_import = stet.Workflow("Import", scope="none")


@product_import.main()
async def import_products(ctx: stet.WorkflowContext, rows: list[Row]) -> list[str]:
    results = await ctx.fan_out(import_row, rows, concurrency=5, progress=f"imports/{ctx.key()}")
    return [f"Row {n}: {each.error.message}" for n, each in enumerate(results, 1) if not each.ok]


@product_import.handler()
async def progress_url(ctx: stet.WorkflowSharedContext) -> str:
    return (await ctx.stream(f"imports/{ctx.key()}", stet.Progress).share()).url


services = (shop, order, product_import, import_row)
