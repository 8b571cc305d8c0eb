// An agent as users write it with `stet-library`, as a process: `node agent.ts PORT`.
import { setTimeout as sleep } from "node:timers/promises";
import * as stet from "#libraries/handlers/index";
import { serveSdk } from "./serve-sdk.ts";
import { STEPS } from "./services.ts";

const TOKENS = 20;
const TOKEN_INTERVAL_MS = 20;

/** The limit always has capacity, so that the benchmark measures a turn and not a queue. */
const model = stet.limit("model", {
  concurrency: 10_000,
  each: { budget: { tokens: 1_000_000_000, per: "month" } },
});

/** Stands in for a model, which streams its answer at a steady pace. */
async function ask(append: (token: string) => void): Promise<{ text: string; tokens: number }> {
  for (let i = 0; i < TOKENS; i += 1) {
    await sleep(TOKEN_INTERVAL_MS);
    append("token ");
  }
  return { text: "token ".repeat(TOKENS), tokens: TOKENS };
}

const chat = stet.object({
  name: "BenchChat",
  state: stet.state<{ answer: string }>(),
  expiresAfter: { days: 30 },
  handlers: {
    turn: async (context) => {
      const stream = context.stream(`answers/${context.key}`);
      const { text } = await stream.run("ask the model", ({ append }) => ask(append), {
        limit: model,
        cost: { tokens: 500 },
        used: ({ tokens }) => ({ tokens }),
      });
      for (let i = 0; i < STEPS; i += 1) await context.step("use a tool", async () => "result");
      context.set("answer", text);
      return text;
    },
  },
});

serveSdk([chat]);
