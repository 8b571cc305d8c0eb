/** The handlers of both parts. `failover/deployment.ts` serves them. */
import * as restate from "@restatedev/restate-sdk";
import { padWithNoise } from "#fixtures/noise";

export interface Order {
  readonly id: string;
  readonly text: string;
}

interface Placing {
  place(context: restate.Context, order: Order): Promise<string>;
}

const RECEIPT_CHARACTERS = 300;
const TYPED_SERVICES = 10;
const TYPED_HANDLERS = ["create", "update", "cancel", "notify", "settle"];
const MONTH = { days: 30 };

const orders = restate.service({
  name: "Orders",
  handlers: {
    place: async (context: restate.Context, { id }: Order): Promise<string> =>
      await context.run("charge", () => padWithNoise("", RECEIPT_CHARACTERS, id)),
    refuse: async (_context: restate.Context, _order: Order): Promise<void> => {
      throw new restate.TerminalError("The bank has declined the card");
    },
    /** Schedules call this. */
    tick: async (_context: restate.Context): Promise<void> => {},
    /** Leaves no row. */
    forget: restate.handlers.handler(
      { journalRetention: 0, idempotencyRetention: 0 },
      async (_context: restate.Context, _order: Order): Promise<void> => {},
    ),
    /** Sleeps for longer than any run. */
    wait: restate.handlers.handler(
      { inactivityTimeout: { seconds: 1 } },
      async (context: restate.Context): Promise<void> => await context.sleep(MONTH),
    ),
    /** Gets its answer long before the timeout, whose timer is then of no use. */
    withTimeout: async (context: restate.Context, order: Order): Promise<string> =>
      await context.serviceClient<Placing>({ name: "Orders" }).place(order).orTimeout(MONTH),
    /** The text passes through the input, a step and the result. */
    archive: async (context: restate.Context, { text }: Order): Promise<string> =>
      await context.run("store", () => text),
  },
});

async function addOrder(context: restate.ObjectContext, { text }: Order): Promise<number> {
  const count = ((await context.get<number>("count")) ?? 0) + 1;
  context.set("count", count);
  context.set("last", text.slice(0, RECEIPT_CHARACTERS));
  return count;
}

const customer = restate.object({ name: "Customer", handlers: { add: addOrder } });

const session = restate.object({
  name: "Session",
  metadata: { "stet.expires-after": "30s" },
  handlers: { add: addOrder },
});

const limited = restate.service({
  name: "Limited",
  metadata: { "stet.concurrency": "4" },
  handlers: {
    /** Fails in its first attempt. */
    retry: restate.handlers.handler(
      { retryPolicy: { initialInterval: 50 } },
      async (context: restate.Context, { id }: Order): Promise<void> => {
        await context.run("try", () => {
          if (failed.delete(id)) return;
          failed.add(id);
          throw new Error("The carrier is busy");
        });
      },
    ),
  },
});
const failed = new Set<string>();

const checkout = restate.workflow({
  name: "Checkout",
  handlers: {
    run: async (context: restate.WorkflowContext, { text }: Order): Promise<void> => {
      context.set("order", text);
      await context.promise<boolean>("paid").resolve(true);
      await context.sleep({ milliseconds: 200 });
    },
  },
});

/** Nobody calls these services. Their schemas give each deployment the size of a typed one. */
const typed = Array.from({ length: TYPED_SERVICES }, (_, index) => {
  const handlers = TYPED_HANDLERS.map((name) => {
    const fields = Array.from({ length: 10 }, (_, field) => [
      `${name}${field}`,
      { type: "string" },
    ]);
    const serde = restate.serde.json.schema<unknown>({
      type: "object",
      title: `Shop${index}.${name}`,
      properties: Object.fromEntries(fields),
    });
    const echo = async (_context: restate.Context, value: unknown) => value;
    return [name, restate.handlers.handler({ input: serde, output: serde }, echo)] as const;
  });
  return restate.service({ name: `Shop${index}`, handlers: Object.fromEntries(handlers) });
});

export const services = [orders, customer, session, limited, checkout, ...typed];
