// Time passes for handlers that hang, work slowly, or cannot be reached.
import { once } from "node:events";
import { createServer } from "node:http2";
import type { Socket } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { expect, onTestFinished, test } from "vitest";
import { findFreePorts } from "#fixtures/free-ports";
import { RestateContainer, TestServer } from "#libraries/testing/index";

const logger = (): void => undefined;
const never = () => new Promise<string>(() => undefined);
const orLate = (promise: Promise<string>) => promise.catch(() => "late");
let tries = 0;

const quotes = restate.object({
  name: "Quotes",
  handlers: {
    within: async (context: restate.ObjectContext, seconds: number) => {
      context.set("quote", await orLate(context.run("ask", never).orTimeout({ seconds })));
    },
    ofAnother: async (context: restate.ObjectContext) => {
      const call = context.objectClient(quotes, "other").hang();
      context.set("quote", await orLate(call.orTimeout({ seconds: 30 })));
    },
    hang: (context: restate.ObjectContext): Promise<string> => context.run("ask", never),
    hangOnce: async (context: restate.ObjectContext) => {
      context.set(
        "quote",
        await context.run("ask", async () => (tries++ === 0 ? never() : "second")),
      );
    },
    slowly: async (context: restate.ObjectContext) => {
      const watchClock = async (): Promise<string> => {
        for (const endMs = Date.now() + 10; Date.now() < endMs;) await pause(5);
        return "slow";
      };
      context.set("quote", await context.run("ask", watchClock));
    },
    afterOthers: async (context: restate.ObjectContext) => {
      for (let step = 0; step < 20; step++) await context.run("quick", () => step);
      context.set("quote", await orLate(context.run("ask", never).orTimeout({ seconds: 30 })));
    },
    afterPause: async (context: restate.ObjectContext) => {
      const step = context.run("ask", () => pause(3_000, "slow"));
      context.set("quote", await orLate(step.orTimeout({ seconds: 30 })));
    },
    spinning: async (context: restate.ObjectContext) => {
      const spin = (): string => {
        const endMs = Date.now() + 5;
        // A bound, so that a clock that stands still fails the test instead of freezing it.
        for (let turns = 0; turns < 20_000_000; turns++) if (Date.now() >= endMs) return "spun";
        return "the clock stands";
      };
      await context.sleep({ seconds: 1 });
      context.set("quote", await context.run("ask", spin));
    },
    atOnce: async (context: restate.ObjectContext) => context.set("quote", "quick"),
  },
});

async function start(options: Parameters<typeof TestServer.start>[0] = { hangsAfter: 500 }) {
  const server = await TestServer.start({ services: [quotes], logger, ...options });
  const send = server.ingress.objectSendClient(quotes, "a");
  const quoteAfter = async (span: string): Promise<unknown> => {
    await server.time.advance(span);
    return server.stateOf(quotes, "a").get("quote");
  };
  return { server, send, quoteAfter, [Symbol.asyncDispose]: () => server.stop() };
}

test.concurrent("a step that hangs meets its timeout, and not a moment earlier", async () => {
  await using shop = await start();
  shop.server.time.stop();
  await shop.send.within(30);

  expect([await shop.quoteAfter("29s 999ms"), await shop.quoteAfter("1ms")]).toEqual([
    null,
    "late",
  ]);
});

test.concurrent("steps that hang after other steps meet their timeouts too", async () => {
  await using shop = await start();
  const keys = ["a", "b", "c", "d"];
  for (const key of keys) await shop.server.ingress.objectSendClient(quotes, key).afterOthers();

  await shop.server.time.advance("30s");

  for (const key of keys) expect(await shop.server.stateOf(quotes, key).get("quote")).toBe("late");
});

test.concurrent("a step that hangs is aborted in time, and tried again", async () => {
  await using shop = await start();
  await shop.send.hangOnce();

  expect([await shop.quoteAfter("1m"), await shop.quoteAfter("1h")]).toEqual([null, "second"]);
});

test.concurrent("the next call of a key runs when one that hangs has been killed", async () => {
  await using shop = await start();
  const { invocationId } = await shop.send.hang();
  await shop.send.atOnce();
  await shop.server.time.settle();
  await fetch(`${shop.server.adminAPIBaseUrl()}/invocations/${invocationId}/kill`, {
    method: "PATCH",
  });

  expect(await shop.quoteAfter("1m")).toBe("quick");
});

test.concurrent.each(["within", "ofAnother"] as const)(
  "by default, time passes without the step of %s, which has a timeout, and the log says so",
  async (handler) => {
    let log = "";
    const container = () =>
      new RestateContainer().withLogConsumer((lines) => lines.on("data", (line) => (log += line)));
    await using shop = await start({ container });
    await (handler === "within" ? shop.send.within(30) : shop.send.ofAnother());

    expect(await shop.quoteAfter("30s")).toBe("late");
    expect(log).toMatch(/Time passes without inv_\w+: .*hangsAfter/);
  },
);

test.concurrent("by default, a step without a timeout is waited for, also if it watches the clock", async () => {
  await using shop = await start({});
  await shop.send.slowly();

  expect(await shop.quoteAfter("1ms")).toBe("slow");
});

test.concurrent("by default, a step that waits for a real timer is waited for, though it has a timeout", async () => {
  await using shop = await start({});
  await shop.send.afterPause();

  expect(await shop.quoteAfter("1m")).toBe("slow");
});

test.concurrent("a call that the test waits for does not keep time waiting for its step", async () => {
  await using shop = await start({});
  const call = shop.server.ingress.objectClient(quotes, "a").within(30);

  // The call may not have arrived yet, and `expect.poll` has a timer that time would wait for.
  let quote: unknown = null;
  while (quote === null) quote = await shop.quoteAfter("30s");

  await call;
  expect(quote).toBe("late");
});

test("the clock moves for a step that watches it without ever yielding", async () => {
  await using shop = await start({});
  await shop.send.spinning();

  expect(await shop.quoteAfter("1m")).toBe("spun");
});

test("what is no length of time is refused", async () => {
  await expect(start({ hangsAfter: Number.NaN })).rejects.toThrow("A length of time is");
});

test("more than 100 calls wait for a deployment that is down, and end when it is back", async () => {
  const keys = Array.from({ length: 110 }, (_, index) => `${index}`);
  const sockets = new Set<Socket>();
  const deployment = createServer(restate.createEndpointHandler({ services: [quotes], logger }));
  deployment.on("connection", (socket) => sockets.add(socket));
  const [port] = await findFreePorts(1);
  await once(deployment.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void deployment.close());
  await using server = await TestServer.start({ deployments: [`http://127.0.0.1:${port}`] });
  const countDone = async (): Promise<number> => {
    const found = await Promise.all(keys.map((key) => server.stateOf(quotes, key).get("quote")));
    return found.filter((quote) => quote !== null).length;
  };
  for (const socket of sockets) socket.destroy();
  await new Promise((resolve) => deployment.close(resolve));
  server.time.stop();
  for (const key of keys) await server.ingress.objectSendClient(quotes, key).atOnce();
  await server.time.advance("5s");
  expect(await countDone()).toBe(0);

  await once(deployment.listen(port, "127.0.0.1"), "listening");
  await server.time.advance("10s");

  expect(await countDone()).toBe(keys.length);
});
