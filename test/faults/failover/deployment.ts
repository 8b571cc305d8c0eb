// The service under load as a process: `node deployment.ts HOST [PORT [SERVICES]]`. Written with
// the official SDK as a user would.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import process from "node:process";
import * as restate from "@restatedev/restate-sdk";

/** Sets a register to `to` if it holds `from`. */
interface Swap {
  readonly from: number;
  readonly to: number;
}

const VALUE = "value";
const STEP_MS = 100;

const cell = restate.object({
  name: "Cell",
  handlers: {
    add: async (context: restate.ObjectContext): Promise<number> => {
      const next = ((await context.get<number>(VALUE)) ?? 0) + 1;
      context.set(VALUE, next);
      return next;
    },
    set: async (context: restate.ObjectContext, value: number): Promise<void> => {
      context.set(VALUE, value);
    },
    swap: async (context: restate.ObjectContext, { from, to }: Swap): Promise<boolean> => {
      if (((await context.get<number>(VALUE)) ?? 0) !== from) return false;
      context.set(VALUE, to);
      return true;
    },
    get: async (context: restate.ObjectContext): Promise<number> =>
      (await context.get<number>(VALUE)) ?? 0,
    /** Reads beside handlers that hold the key. */
    peek: restate.handlers.object.shared(
      async (context: restate.ObjectSharedContext): Promise<number> =>
        (await context.get<number>(VALUE)) ?? 0,
    ),
  },
});

/** What has reached a sequence. */
export interface Taken {
  readonly count: number;
  readonly last: number;
  /** Pairs of numbers that came in the wrong order, or twice. */
  readonly disorder: readonly string[];
}

const NOTHING: Taken = { count: 0, last: -1, disorder: [] };

/** Takes rising numbers, and remembers whether they rose. */
const sequence = restate.object({
  name: "Sequence",
  handlers: {
    take: async (context: restate.ObjectContext, next: number): Promise<void> => {
      const { count, last, disorder } = (await context.get<Taken>(VALUE)) ?? NOTHING;
      const problems = next > last ? disorder : [...disorder, `${next} after ${last}`];
      context.set(VALUE, { count: count + 1, last: next, disorder: problems });
    },
    /** Waits for all that was accepted before. */
    report: async (context: restate.ObjectContext): Promise<Taken> =>
      (await context.get<Taken>(VALUE)) ?? NOTHING,
  },
});

/** Takes its time, in steps. */
const walk = restate.service({
  name: "Walk",
  handlers: {
    go: async (context: restate.Context, steps: number): Promise<number> => {
      for (let step = 0; step < steps; step++) {
        await context.run(`step ${step}`, () => step);
        await context.sleep({ milliseconds: STEP_MS });
      }
      return steps;
    },
  },
});

const host = process.argv[2] ?? "127.0.0.1";
const handler = restate.createEndpointHandler({
  services: process.argv[4] ? (await import(process.argv[4])).services : [cell, sequence, walk],
  // Faults break streams; that is what this is about, not worth a line each.
  logger: () => {},
});
const server = createServer(handler).listen(Number(process.argv[3] ?? 0), host);
await once(server, "listening");
process.on("disconnect", () => process.exit(0)); // It ends with its parent.
process.on("SIGINT", () => {}); // The parent ends it.
process.on("unhandledRejection", () => {});
process.send?.((server.address() as AddressInfo).port);
