# Charges a card once, however often the caller or the server tries.
#
#   curl localhost:8080/Payment/charge -H 'idempotency-key: order-1' --json 500    # "receipt 1"
#   curl localhost:8080/Payment/charge -H 'idempotency-key: order-1' --json 500    # "receipt 1"
#   curl localhost:8080/Payment/charge -H 'idempotency-key: order-2' --json 700    # "receipt 2"
import restate
import serving
from restate import Context, Service

payment = Service("Payment")
receipts: dict[str, str] = {}


def charge_card(key: str, cents: int) -> str:
    """Stands for a bank's API, which knows a payment by its key. Its first answer gets lost."""
    if key in receipts:
        return receipts[key]
    receipts[key] = f"receipt {len(receipts) + 1}"
    raise ConnectionError("the connection was lost")


def refund_card(key: str) -> None:
    """A charge that comes after its refund changes nothing."""
    receipts[key] = "refunded"


@payment.handler()
async def charge(context: Context, cents: int) -> str:
    # The same in every attempt, as it comes from the call.
    key = str(context.uuid())
    try:
        return await context.run_typed("charge card", charge_card, key=key, cents=cents)
    except restate.TerminalError:
        # A call that is cancelled may have charged the card already.
        context.service_send(refund, arg=key)
        raise


@payment.handler()
async def refund(context: Context, key: str) -> None:
    await context.run_typed("refund card", refund_card, key=key)


serving.run(payment)
