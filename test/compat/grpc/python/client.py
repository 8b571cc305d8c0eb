"""Calls the sample services with generated code; prints what `clients.ts` expects."""

import sys

import grpc
import ingress_pb2 as ingress
import ingress_pb2_grpc
import orders_pb2 as orders
import orders_pb2_grpc
import sample_pb2_grpc
from google.protobuf.struct_pb2 import Value

KEY = "python"
TIMEOUT_S = 30


def main() -> None:
    with grpc.insecure_channel(sys.argv[1]) as channel:
        greeting = sample_pb2_grpc.GreeterStub(channel).greet(
            Value(string_value="Ada"), timeout=TIMEOUT_S
        )
        print("greeting:", greeting.string_value.split(",")[0])

        counter = sample_pb2_grpc.CounterStub(channel)
        count = counter.add(Value(number_value=5), metadata=[("stet-key", KEY)], timeout=TIMEOUT_S)
        print(f"count: {count.number_value:g}")

        target = ingress.Target(service="Counter", key=KEY, handler="add")
        call = ingress.CallRequest(target=target, input=ingress.Payload(json=Value(number_value=7)))
        result = ingress_pb2_grpc.IngressStub(channel).Call(call, timeout=TIMEOUT_S)
        print(f"by name: {result.output.json.number_value:g}")

        try:
            counter.add(Value(number_value=1), timeout=TIMEOUT_S)
        except grpc.RpcError as error:
            print("without a key:", error.code().name)

        call_contract(orders_pb2_grpc.OrdersStub(channel))


def call_contract(client: orders_pb2_grpc.OrdersStub) -> None:
    """The messages are those of `orders.proto`, and a field has the key."""
    items = [
        orders.Item(product="tea", price_cents=9007199254740993),
        orders.Item(product="cup", price_cents=2),
    ]
    request = orders.PlaceOrderRequest(order_id=KEY, items=items)
    order = client.PlaceOrder(request, timeout=TIMEOUT_S)
    print("order:", order.total_cents, orders.State.Name(order.state))

    client.Cancel(orders.CancelRequest(order_id=KEY), timeout=TIMEOUT_S)
    print("cancelled")

    try:
        # The error names it, and clients refuse trailers that are too long.
        client.Cancel(orders.CancelRequest(order_id="あ" * 1000), timeout=TIMEOUT_S)
    except grpc.RpcError as error:
        print("unknown order:", error.code().name)


main()
