// A worker of `run.ts`: node worker.ts PORT sdk|own|node
import process from "node:process";
import * as restate from "@restatedev/restate-sdk";
import { serve } from "stet/serve";
import { serveParent } from "../deployment/services.ts";

const port = Number(process.argv[2]);
const way = process.argv[3] as "sdk" | "own" | "node";

const handlers = {
  echo: async (_context: restate.Context, text: string) => text,
  steps: async (context: restate.Context, text: string) => {
    for (let step = 0; step < 3; step++) await context.run(() => text.slice(text.length / 2));
  },
  step: async (context: restate.Context, text: string) => (await context.run(() => text)).length,
};
const options = { port, services: [restate.service({ name: way, handlers })], logger: () => {} };

// The SDK has no option for the host, so it listens on all interfaces.
if (way === "sdk") await restate.serve(options);
else await serve({ ...options, transport: way, handleSignals: false });
serveParent(port);
