// Handlers that are not deterministic, each beside its correct form.
import { setTimeout as pause } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { expect, test } from "vitest";
import { everyCrash } from "#libraries/testing/index";

type Context = restate.ObjectContext;
/** `attempt` counts from 1: it stands for whatever changes outside of the handler. */
type Handler = (context: Context, attempt: number) => Promise<unknown>;

const mail = restate.service({
  name: "Mail",
  handlers: { send: async (_: restate.Context, text: string) => text },
});

function check(handler: Handler): Promise<void> {
  let attempt = 0;
  const orders = restate.object({
    name: "Orders",
    handlers: {
      order: async (context: Context) => {
        const result = await handler(context, ++attempt);
        await context.run("ship", () => 1);
        return result;
      },
    },
  });
  return everyCrash({ services: [orders, mail] }, async (server) => {
    attempt = 0;
    await server.client(orders, "ada").order();
  });
}

function slowQuote(context: Context) {
  return context.run("slow quote", () => pause(30, "slow"));
}

test.each<[string, string, Handler, Handler]>([
  [
    "a random value in the state",
    'set state "id"',
    async (c) => c.set("id", crypto.randomUUID()),
    async (c) => c.set("id", c.rand.uuidv4()),
  ],
  [
    "a random value in a call",
    'call "Mail/send"',
    (c) => c.serviceClient(mail).send(`code ${Math.random()}`),
    (c) => c.serviceClient(mail).send(`code ${c.rand.random()}`),
  ],
  [
    "the clock in the state",
    'set state "at"',
    (c) => pause(2).then(() => c.set("at", Date.now())),
    async (c) => c.set("at", await c.date.now()),
  ],
  [
    "a flag read outside a step",
    'run "discount"',
    async (c, attempt) => (attempt === 1 ? await c.run("discount", () => 5) : await c.sleep(1)),
    async (c, attempt) => (await c.run("flag", () => attempt === 1)) && c.run("discount", () => 5),
  ],
  [
    "a step that sets a variable instead of returning",
    'set state "receipt"',
    async (c) => {
      let receipt = "";
      await c.run("charge", () => {
        receipt = "paid";
      });
      c.set("receipt", receipt);
    },
    async (c) => c.set("receipt", await c.run("charge", () => "paid")),
  ],
  [
    "a step inside a step",
    'run "charge"',
    (c) => c.run("charge", () => c.set("paid", true)),
    async (c) => c.set("paid", await c.run("charge", () => true)),
  ],
  [
    "a race between a step and a timer of the language",
    'run "slow quote"',
    async (c) => c.set("quote", await Promise.race([slowQuote(c), pause(15, "none")])),
    async (c) =>
      c.set(
        "quote",
        await restate.RestatePromise.race([slowQuote(c), c.sleep(15)]).map(
          (quote) => quote ?? "none",
        ),
      ),
  ],
  [
    "parallel steps that begin when other work ends",
    'run "tax"',
    (c, attempt) => {
      const [tax, postage] = attempt === 1 ? [0, 10] : [10, 0];
      return Promise.all([
        pause(tax).then(() => c.run("tax", () => 1)),
        pause(postage).then(() => c.run("postage", () => 1)),
      ]);
    },
    (c) => restate.RestatePromise.all([c.run("tax", () => 1), c.run("postage", () => 1)]),
  ],
])("%s is found at %s, and its correct form passes", async (_, name, wrong, right) => {
  await expect(check(wrong)).rejects.toThrow(`(${name}): `);
  await check(right);
});
