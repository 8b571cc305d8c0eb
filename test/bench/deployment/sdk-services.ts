/** The services with the official SDK. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Context, ObjectContext, ObjectSharedContext } from "@restatedev/restate-sdk";
import { handlers, object, RestatePromise, service } from "@restatedev/restate-sdk";
import { CALLS, COUNT_KEY, countArrival, SENDS_PER_CALL, SERVICES, STEPS } from "./services.ts";

const DONE = "done";
const STEPS_AT_ONCE = 20;
/** So long that Stet writes each step to its store by itself. */
const SLOW_MS = 200;

const callee = service({
  name: SERVICES.callee,
  handlers: { echo: (_context: Context) => Promise.resolve(DONE) },
});

const counter = object({
  name: SERVICES.counter,
  handlers: {
    add: async (context: ObjectContext) => {
      const count = ((await context.get<number>(COUNT_KEY)) ?? 0) + 1;
      context.set(COUNT_KEY, count);
      return count;
    },
    get: handlers.object.shared(
      async (context: ObjectSharedContext) => (await context.get<number>(COUNT_KEY)) ?? 0,
    ),
  },
});

const bench = service({
  name: SERVICES.bench,
  handlers: {
    plain: (_context: Context) => Promise.resolve(DONE),
    timer: (_context: Context) => {
      countArrival();
      return Promise.resolve(DONE);
    },
    steps: (context: Context) => runSteps(context, STEPS),
    manySteps: (context: Context, steps: number) => runSteps(context, steps),
    wideSteps: async (context: Context, steps: number) => {
      const run = () => context.run("step", () => "step");
      for (let i = 0; i < steps; i += STEPS_AT_ONCE) {
        await RestatePromise.all(Array.from({ length: STEPS_AT_ONCE }, run));
      }
      return DONE;
    },
    slowSteps: async (context: Context) => {
      for (let i = 0; i < STEPS; i += 1) await context.run("slow", () => sleep(SLOW_MS, "step"));
      return DONE;
    },
    calls: async (context: Context) => {
      for (let i = 0; i < CALLS; i += 1) await context.serviceClient(callee).echo();
      return DONE;
    },
    sendMany: (context: Context, dueMs: number) => {
      for (let i = 0; i < SENDS_PER_CALL; i += 1) {
        context.genericSend({
          service: SERVICES.bench,
          method: "timer",
          parameter: new Uint8Array(0),
          delay: Math.max(dueMs - Date.now(), 0),
        });
      }
      return Promise.resolve(DONE);
    },
    hold: async (context: Context) => {
      countArrival();
      await context.awakeable().promise;
      return DONE;
    },
  },
});

async function runSteps(context: Context, steps: number): Promise<string> {
  for (let i = 0; i < steps; i += 1) await context.run("step", () => "step");
  return DONE;
}

/** All of them. */
export const SDK_SERVICES = [bench, callee, counter];
