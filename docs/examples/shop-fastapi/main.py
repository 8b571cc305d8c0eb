import csv
import io
import os
from typing import Annotated, NamedTuple
from uuid import uuid4

import stet
from fastapi import FastAPI, Form, HTTPException, Request, Response, UploadFile
from fastapi.responses import RedirectResponse
from fastapi.staticfiles import StaticFiles
from fastapi.templating import Jinja2Templates
from standardwebhooks import Webhook, WebhookVerificationError

import jobs
from database import Purchase, Session, Subscriber

app = FastAPI()
app.mount("/static", StaticFiles(directory="static"))
app.mount("/api/stet", stet.asgi(jobs.services))
client = stet.Client()
sync_client = stet.SyncClient()
templates = Jinja2Templates("templates")
webhook = Webhook(os.environ["WEBHOOK_SECRET"])


class Product(NamedTuple):
    notes: str
    cents: int
    color: str


PRODUCTS = {
    "Sencha": Product("Grassy and sweet", 900, "#9db668"),
    "Oolong": Product("Roasted, with honey", 1_200, "#dba350"),
    "Assam": Product("Strong and malty", 800, "#a8532f"),
}


@app.get("/")
def home(request: Request, subscribed: str = "") -> Response:
    with Session() as session:
        values = {"products": PRODUCTS, "subscriber": session.get(Subscriber, subscribed)}
    return templates.TemplateResponse(request, "home.html", values)


@app.post("/subscribers")
def subscribe(email: Annotated[str, Form()]) -> Response:
    signup = jobs.Signup(id=str(uuid4()), email=email)
    with Session.begin() as session:
        session.add(Subscriber(id=signup.id, email=email))
    sync_client.send(jobs.welcome, signup)
    return RedirectResponse(f"/?subscribed={signup.id}", 303)


@app.post("/orders")
def buy(product: Annotated[str, Form()]) -> Response:
    if product not in PRODUCTS:
        raise HTTPException(404, "The shop has no such product")
    key = str(uuid4())
    item = jobs.Item(product=product, cents=PRODUCTS[product].cents)
    with Session.begin() as session:
        session.add(Purchase(id=key, product=product, cents=item.cents))
    sync_client.send(jobs.place_order, item, key=key)
    return RedirectResponse(f"/orders/{key}", 303)


@app.get("/orders/{key}")
async def show_order(request: Request, key: str) -> Response:
    status = await client.call(jobs.order_status, key=key)
    return templates.TemplateResponse(request, "order.html", {"status": status})


@app.post("/api/webhooks/payments", status_code=204)
async def receive_payment(request: Request) -> None:
    try:
        event = webhook.verify(await request.body(), dict(request.headers))
    except WebhookVerificationError as error:
        raise HTTPException(401, str(error)) from error
    # Stet has stored the call when `send` returns. A repeated delivery joins the first.
    delivery = request.headers["webhook-id"]
    await client.send(jobs.paid, event["payment"], key=event["order"], idempotency_key=delivery)
    await client.send(jobs.receipt, event["order"], idempotency_key=delivery)


@app.post("/imports")
async def start_import(file: UploadFile) -> Response:
    try:
        lines = io.StringIO((await file.read()).decode("utf-8-sig"), newline="")
        rows = [jobs.Row.model_validate(row) for row in csv.DictReader(lines, restval="")]
    except (UnicodeDecodeError, csv.Error) as error:
        raise HTTPException(400, f"Save the file as CSV in UTF-8: {error}") from error
    key = str(uuid4())
    await client.send(jobs.import_products, rows, key=key)
    return RedirectResponse(f"/imports/{key}", 303)


@app.get("/imports/{key}")
async def show_import(request: Request, key: str) -> Response:
    url = await client.call(jobs.progress_url, key=key)
    return templates.TemplateResponse(request, "import.html", {"url": url})


@app.get("/imports/{key}/errors")
async def import_errors(key: str) -> list[str]:
    return await client.workflow(jobs.import_products, key).attach()
