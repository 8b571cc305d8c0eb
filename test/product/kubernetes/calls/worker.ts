/** These handlers run on the node, and in the pods of the guide's Deployment. */
import { hash, randomBytes } from "node:crypto";
import * as restate from "@restatedev/restate-sdk";
import { serve } from "#libraries/serve/index";

const counter = restate.object({
  name: "Counter",
  handlers: {
    add: async (context: restate.ObjectContext, amount: number) => {
      const count = ((await context.get<number>("count")) ?? 0) + amount;
      context.set("count", count);
      return count;
    },
  },
});

/** Its bytes are random, so that no compression shortens a copy. */
const ballast = restate.object({
  name: "Ballast",
  options: { journalRetention: 0 },
  handlers: {
    fill: async (context: restate.ObjectContext, size: number) => {
      const seed = await context.run(() => randomBytes(16).toString("hex"));
      const bytes = hash("shake128", seed, { outputEncoding: "buffer", outputLength: size });
      context.set<Uint8Array>("bytes", bytes, restate.serde.binary);
      return hash("sha1", bytes);
    },
    digest: async (context: restate.ObjectContext) =>
      hash("sha1", (await context.get<Uint8Array>("bytes", restate.serde.binary)) ?? ""),
  },
});

const slow = restate.service({
  name: "Slow",
  handlers: {
    fetch: (context: restate.Context, url: string) =>
      context.run(async () => (await fetch(url)).text()),
  },
});

await serve({ services: [counter, ballast, slow] });
