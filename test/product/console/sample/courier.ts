/** Runs whose time is worth a look: one of them is slow, and its object has a history. */
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";

interface Order {
  readonly order: number;
  readonly lines: readonly { readonly item: string; readonly count: number }[];
}

/** The order for which the courier does not answer at first. */
export const SLOW_ORDER = 88_121;
let failures = 0;

export const customers = restate.object({
  name: "Customers",
  metadata: { "stet.about": "order, item=lines[0].item" },
  handlers: {
    order: async (context: restate.ObjectContext, { order, lines }: Order): Promise<object> => {
      const open = (await context.get<number[]>("open")) ?? [];
      await context.run("pick from shelf", () => sleep(35, lines.length));
      context.set("open", [...open, order]);
      const call = { service: "Payments", method: "charge", parameter: `o-${order}` };
      await context.genericCall({
        ...call,
        inputSerde: restate.serde.json as restate.Serde<string>,
      });
      const booked = await context.run("book courier", async () => {
        if (order !== SLOW_ORDER || ++failures > 2) {
          return sleep(60, { courier: "north", label: `N-4417-${order}` });
        }
        await sleep(400);
        throw new Error("the courier did not answer in time");
      });
      context.set("last label", booked.label);
      await context.run("tell the customer", () => sleep(20, true));
      return booked;
    },
  },
});

export function orderOf(order: number): Order {
  return { order, lines: [{ item: "sofa-3-seater", count: 1 }] };
}
