// Durable handlers behind `orders.proto`. They know nothing of protobuf: messages are JSON here.
import { once } from "node:events";
import { createServer } from "node:http2";
import * as restate from "@restatedev/restate-sdk";

interface PlaceOrderRequest {
  readonly orderId: string;
  /** Numbers of 64 bits are text in JSON. */
  readonly items: readonly { readonly product: string; readonly priceCents: string }[];
}

interface Order {
  readonly orderId: string;
  readonly totalCents: string;
  readonly state: "STATE_OPEN" | "STATE_CANCELLED";
  readonly placedAt: string;
}

const orders = restate.object({
  name: "Orders",
  handlers: {
    placeOrder: async (context: restate.ObjectContext, request: PlaceOrderRequest) => {
      const order: Order = {
        orderId: context.key,
        totalCents: `${request.items.reduce((sum, item) => sum + BigInt(item.priceCents), 0n)}`,
        state: "STATE_OPEN",
        placedAt: new Date(await context.date.now()).toISOString(),
      };
      context.set("order", order);
      return order;
    },
    cancel: async (context: restate.ObjectContext): Promise<void> => {
      const order = await context.get<Order>("order");
      if (order === null) {
        throw new restate.TerminalError(`no order ${context.key}`, { errorCode: 404 });
      }
      context.set("order", { ...order, state: "STATE_CANCELLED" });
    },
  },
});

/** Serves the handlers on this machine. Resolves once it listens. */
export async function startOrders(port: number): Promise<void> {
  const server = createServer(
    restate.createEndpointHandler({ services: [orders], logger: () => {} }),
  );
  await once(server.listen(port, "127.0.0.1"), "listening");
}
