// Handlers for scenarios, in a process of their own. Tells its parent the port. With a name it
// serves only a service of that name which echoes, for a deployment beside the first.

import { once } from "node:events";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { padWithNoise } from "#fixtures/noise";
import "#fixtures/keep-compiled";

const handlers = restate.service({
  name: "Handlers",
  handlers: {
    echo: async (_context: restate.Context, value: unknown): Promise<unknown> => value,
    /** Answers with so many characters. */
    answer: async (_context: restate.Context, characters: number): Promise<string> =>
      padWithNoise("", characters),
    /** Takes its time in one durable step. */
    step: async (context: restate.Context, ms: number): Promise<string> =>
      await context.run("wait", async () => {
        await sleep(ms);
        return "done";
      }),
    /** A step with a result of so many characters, and their number as the answer. */
    largeStep: async (context: restate.Context, characters: number): Promise<number> =>
      (await context.run("make", () => padWithNoise("", characters))).length,
    /** Waits until somebody resolves the awakeable whose id it has sent to the object `Mailbox`. */
    wait: async (context: restate.Context, name: string): Promise<string> => {
      const { id, promise } = context.awakeable<string>();
      context.objectSendClient(mailbox, name).keep(id);
      const told = await promise;
      context.objectSendClient(mailbox, name).end(told);
      return told;
    },
  },
});

const mailbox = restate.object({
  name: "Mailbox",
  handlers: {
    keep: async (context: restate.ObjectContext, id: string): Promise<void> => {
      context.set("id", id);
    },
    read: restate.handlers.object.shared(
      async (context: restate.ObjectSharedContext): Promise<string | null> => context.get("id"),
    ),
    end: async (context: restate.ObjectContext, told: string): Promise<void> => {
      context.set("told", told);
    },
    /** What the handler was told that has waited. */
    told: restate.handlers.object.shared(
      async (context: restate.ObjectSharedContext): Promise<string | null> => context.get("told"),
    ),
  },
});

const counter = restate.object({
  name: "Tally",
  handlers: {
    add: async (context: restate.ObjectContext, amount: number): Promise<number> => {
      const count = ((await context.get<number>("count")) ?? 0) + amount;
      context.set("count", count);
      return count;
    },
  },
});

const echo = (name: string): ReturnType<typeof restate.service> =>
  restate.service({
    name,
    handlers: {
      echo: async (_context: restate.Context, value: unknown): Promise<unknown> => value,
    },
  });

const [, , name] = process.argv;
const services = name === undefined ? [handlers, mailbox, counter] : [echo(name)];
const server = createServer(restate.createEndpointHandler({ services, logger: () => {} }));
await once(server.listen(0, "127.0.0.1"), "listening");
process.on("disconnect", () => process.exit());
process.send?.((server.address() as AddressInfo).port);
