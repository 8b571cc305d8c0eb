// An app of `instrumented.test.ts`, which runs it as it is, and as a minified bundle.
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import * as stet from "../../../../src/libraries/handlers/index.ts";
import { serve } from "../../../../src/libraries/serve/index.ts";

const attempts = new Map();

/** Bob is first only in the second attempt, which replays the first. */
async function charge(context, { tracer, join }) {
  const attempt = (attempts.get(context.request().id) ?? 0) + 1;
  attempts.set(context.request().id, attempt);
  const first = Promise.withResolvers();
  const branches = ["ada", "bob"].map((name) =>
    globalThis.spans[tracer](async () => {
      if (name !== (attempt === 2 ? "bob" : "ada")) await first.promise;
      await sleep(5);
      const receipt = await context.step("charge", () => name);
      first.resolve();
      return receipt;
    }),
  );
  const receipts =
    join === "all" ? await Promise.all(branches) : [await branches[0], await branches[1]];
  if (attempt === 1) throw new Error("replay");
  return { receipts, attempt, stack: new Error("here").stack };
}

async function failEarly(context) {
  const early = Promise.reject(new Error("a branch"));
  await context.step("slow", () => sleep(20));
  return early.catch((error) => error.message);
}

const app = stet.service({
  name: "Instrumented",
  scope: "none",
  aroundStep: (next) => globalThis.spans.sentry(() => globalThis.spans.otel(next)),
  handlers: {
    charge,
    failEarly,
    year: stet.handler({ input: z.coerce.date() }, async (_, date) => date.getUTCFullYear()),
  },
});

process.on("SIGUSR2", () => void Promise.reject(new Error("the app")));
const { address } = await serve({ services: [app], port: 0, host: "127.0.0.1", logger() {} });
process.stdout.write(`serves ${address} as ${process.pid}\n`);
