/** Services for the tasks of a night on call, beside those of the shop. */
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";

/** While it is down, refunds fail. */
export const bank = { isUp: false };

const order = restate.workflow({
  name: "Order",
  handlers: {
    run: async (context: restate.WorkflowContext, input: { order: number }): Promise<string> => {
      await context.run("check credit", () => "above the limit");
      return `order ${input.order}: ${await context.promise<string>("approval")}`;
    },
  },
});

const refunds = restate.service({
  name: "Refunds",
  handlers: {
    pay: (context: restate.Context, id: number): Promise<number> =>
      context.run("call bank", () => {
        if (bank.isUp) return id;
        throw new Error("connect ECONNREFUSED bank.internal:443");
      }),
  },
  // Only an operator makes them try again.
  options: { retryPolicy: { initialInterval: { hours: 1 }, maxInterval: { hours: 1 } } },
});

const reports = restate.service({
  name: "Reports",
  handlers: {
    nightly: async (): Promise<void> => {
      throw new restate.TerminalError("the warehouse database is read-only");
    },
    /** Keeps its place under a limit. */
    export: (context: restate.Context): Promise<void> =>
      context.run("write rows", () => new Promise<void>(() => undefined)),
  },
  options: { inactivityTimeout: { hours: 1 } },
});

const parcels = restate.service({
  name: "Parcels",
  handlers: {
    ship: async (context: restate.Context): Promise<void> => {
      await context.run("weigh", () => "2.4 kg");
      await context.run("book courier", () => sleep(1_500));
      await context.run("print label", () => true);
    },
  },
});

const serde = restate.serde.json as restate.Serde<unknown>;

const assistant = restate.service({
  name: "Assistant",
  handlers: {
    /** Keeps its permit while it waits for an answer that never comes. */
    search: async (context: restate.Context): Promise<void> => {
      const acquire = { service: "stet.limits", method: "acquire", parameter: { limit: "index" } };
      await context.genericCall({ ...acquire, inputSerde: serde, outputSerde: serde });
      await context.awakeable().promise;
    },
    ask: restate.handlers.handler(
      { metadata: { "stet.limit": "model/{$.tenant}", "stet.cost": "tokens=600" } },
      async (): Promise<void> => undefined,
    ),
    summarize: restate.handlers.handler(
      { metadata: { "stet.debounce": "quiet=1h" } },
      async (): Promise<void> => undefined,
    ),
  },
});

export const NIGHT_SERVICES = [order, refunds, reports, parcels, assistant];

/** A release of a service whose runs wait for weeks; releases may differ in their first step. */
export function trialOf(name: string, firstStep = "send mail") {
  return restate.service({
    name,
    handlers: {
      run: async (context: restate.Context): Promise<void> => {
        await context.run(firstStep, () => true);
        await context.sleep({ days: 14 });
      },
    },
    options: { inactivityTimeout: 1 },
  });
}
