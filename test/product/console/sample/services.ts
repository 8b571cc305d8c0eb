/** A small shop, whose runs are in every state that the console shows. */
import { once } from "node:events";
import { createServer, type Http2Server } from "node:http2";
import type { AddressInfo } from "node:net";
import * as restate from "@restatedev/restate-sdk";
import { customers } from "./courier.ts";
import { HOSTILE } from "./hostile.ts";

const pause = (durationMs: number) => new Promise((resolve) => setTimeout(resolve, durationMs));

/** Something that takes its time, as a call to another system does. */
async function outside<T>(durationMs: number, value: T): Promise<T> {
  await pause(durationMs);
  return value;
}

/** What shipments wait for, by order. */
export const couriers = new Map<string, string>();

const payments = restate.service({
  name: "Payments",
  metadata: { "stet.about": "order=$" },
  handlers: {
    charge: async (context: restate.Context, order: string): Promise<{ receipt: string }> => {
      const receipt = await context.run("call bank", () => outside(18, `r-${order}`));
      await context.run("write ledger", () => outside(4, { order, receipt }));
      return { receipt };
    },
    /** The bank never answers. */
    refund: async (context: restate.Context, order: string): Promise<string> => {
      await context.run("look up receipt", () => outside(3, `r-${order}`));
      return context.run("call bank", () => {
        throw new Error("connect ECONNREFUSED bank.internal:443");
      });
    },
  },
});

const orders = restate.service({
  name: "Orders",
  metadata: { "stet.about": "order=id" },
  handlers: {
    ship: async (context: restate.Context, order: { id: string }): Promise<string> => {
      await context.run("pick from shelf", () => outside(35, 3));
      await context.run("weigh", () => outside(13, "2.4 kg"));
      const { id, promise } = context.awakeable<string>();
      await context.run("book courier", () => outside(61, id));
      couriers.set(order.id, id);
      const courier = await promise;
      await context.run("print papers", () => outside(20, `for ${courier}`));
      await context.serviceClient(payments).charge(order.id);
      await context.run("tell the customer", () => outside(8, true));
      return `${order.id} is on its way with ${courier}`;
    },
    /** A user's own refusal. */
    check: async (_: restate.Context, order: { id: string; lines: unknown[] }): Promise<string> => {
      if (order.lines.length > 0) return "fine";
      throw new restate.TerminalError(`order ${order.id} has no lines`, { errorCode: 422 });
    },
    /** As many steps as one likes. */
    steps: async (context: restate.Context, count: number): Promise<number> => {
      for (let step = 0; step < count; step += 1) {
        await context.run(step % 7 === 0 ? `fetch page ${step}` : `store row ${step}`, () => step);
      }
      return count;
    },
    /** Has as many orders checked, all at once. */
    checkAll: async (context: restate.Context, count: number): Promise<number> => {
      const order = { id: "o-1", lines: [1] };
      const checks = Array.from({ length: count }, () =>
        context.serviceClient<typeof orders>({ name: "Orders" }).check(order),
      );
      return (await restate.RestatePromise.all(checks)).length;
    },
    /** Everything that a text can do to a page. */
    hostile: async (context: restate.Context, text: string): Promise<string> => {
      await context.run(HOSTILE.markup, () => HOSTILE.markup);
      await context.run(HOSTILE.directions, () => ({ [HOSTILE.markup]: HOSTILE.directions }));
      await context.run("five megabytes", () => "x".repeat(HOSTILE.largeBytes));
      await context.run("bytes", () => Uint8Array.from([0xff, 0xfe, 0x00, 0xc3]), {
        serde: restate.serde.binary,
      });
      throw new restate.TerminalError(text);
    },
  },
});

const inventory = restate.object({
  name: "Inventory",
  handlers: {
    reserve: restate.handlers.object.exclusive(
      {
        description: "Reserves items of a product, and returns how many are left.",
        input: restate.serde.json.schema<number>({ type: "integer" }),
        metadata: { "stet.tool": "reserve_stock", "stet.tool.once": "true" },
      },
      async (context: restate.ObjectContext, amount: number): Promise<number> => {
        const left = ((await context.get<number>("left")) ?? 100) - amount;
        context.set("left", left);
        context.set("last", { amount, by: "shop", tags: ["online", "prepaid"] });
        return left;
      },
    ),
    /** Holds its key for hours. */
    recount: async (context: restate.ObjectContext): Promise<void> => {
      await context.sleep({ hours: 2 });
    },
  },
});

const signup = restate.workflow({
  name: "Signup",
  handlers: {
    run: async (context: restate.WorkflowContext, email: string): Promise<string> => {
      await context.run("send mail", () => outside(9, `code-for-${email}`));
      context.set("email", email);
      return `${email}: ${await context.promise<string>("confirmed")}`;
    },
    confirm: async (context: restate.WorkflowSharedContext, code: string): Promise<void> => {
      await context.promise<string>("confirmed").resolve(code);
    },
  },
});

const checkout = restate.object({
  name: "Checkout",
  handlers: {
    pay: async (context: restate.ObjectContext, order: string): Promise<string> => {
      const { receipt } = await context.serviceClient(payments).charge(order);
      const left = await context.objectClient(inventory, "lamp").reserve(1);
      context.serviceSendClient(orders).ship({ id: order });
      return `${receipt}, ${left} left`;
    },
  },
});

/** Serves the shop on this machine; resolves with the server and its address. */
/** The next release of `Signup`, in which a step has another name. */
export const changedSignup = restate.workflow({
  name: "Signup",
  handlers: {
    run: async (context: restate.WorkflowContext): Promise<void> => {
      await context.run("send welcome mail", () => "code");
    },
  },
});

export async function serveShop(
  services: restate.EndpointOptions["services"] = [
    payments,
    orders,
    inventory,
    signup,
    checkout,
    customers,
  ],
): Promise<{ readonly server: Http2Server; readonly uri: string }> {
  const handler = restate.createEndpointHandler({ services, logger: () => {} });
  const server = createServer(handler).listen(0, "127.0.0.1");
  await once(server, "listening");
  return { server, uri: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}
