// What the node does about one call's failures, for handlers of the plain SDK.
import { once } from "node:events";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { advanceToNextMonth } from "#fixtures/next-month";
import { TestServer } from "#libraries/testing/index";
import { rowsOf } from "../replay/recording.ts";

const serde = restate.serde.json as restate.Serde<unknown>;
const json = { inputSerde: serde, outputSerde: serde };
const LIKE_LIBRARY = { metadata: { "library.order": "2" } };
const done: string[] = [];
const countOf = (name: string) => done.filter((each) => each === name).length;
let code: "old" | "renamed" | "broken" = "old";

function acquire(context: restate.Context, limit: string) {
  const parameter = { limit, cost: { tokens: 60 }, free_on_backoff: true };
  return context.genericCall({ service: "stet.limits", method: "acquire", parameter, ...json });
}

function fail(name: string, message = "The connection is lost"): never {
  done.push(name);
  throw new Error(message);
}

const provider = restate.service({
  name: "Provider",
  metadata: { "stet.limit": "provider/{scope}", "stet.scope": "confined" },
  handlers: {
    ask: (context: restate.Context, refusal: string) =>
      context.run("ask", () => (refusal === "" ? void done.push("answer") : fail("no", refusal))),
  },
});

const trip = restate.object({
  name: "Trip",
  handlers: {
    book: async (context: restate.ObjectContext) => {
      try {
        await acquire(context, "refusing/book");
        await context.run("book", () => fail("book"));
      } catch (error) {
        await context.run("undo", () => void done.push("undo"));
        throw error;
      }
    },
    look: async (_: restate.ObjectContext) => "free",
    blind: restate.handlers.object.exclusive(
      { metadata: { "stet.limit": "refusing/blind", "stet.cost": "tokens=60" } },
      async (context: restate.ObjectContext) => {
        await context.run("prepare", () => 1);
        fail("blind");
      },
    ),
    own: restate.handlers.object.exclusive(LIKE_LIBRARY, async (context: restate.ObjectContext) => {
      await acquire(context, "refusing/own");
      await context.run("own", () => fail("own"));
    }),
    change: restate.handlers.object.exclusive(
      LIKE_LIBRARY,
      async (context: restate.ObjectContext) => {
        await acquire(context, `changing/${context.key}`);
        if (code === "broken") fail("replay");
        await context.run(code, () => fail(context.key));
      },
    ),
    hang: restate.handlers.object.exclusive(
      { inactivityTimeout: { seconds: 1 }, abortTimeout: { seconds: 1 } },
      async (context: restate.ObjectContext) => {
        const { attemptHeaders, attemptCompletedSignal } = context.request();
        const lost = attemptHeaders.get("stet-lost-attempts");
        await context.run("hang", async () => {
          done.push(`lost ${lost}`);
          if (lost === "2") return;
          if (countOf("lost 1") === 1) fail("reported");
          await once(attemptCompletedSignal, "abort");
        });
      },
    ),
  },
});

let server: TestServer;
beforeAll(async () => {
  const rules = {
    provider: { back_off_on: ["429"] },
    "refusing/*": { budgets: ["100tokens/1mo"], when_spent: "refuse", permit_units: ["tokens"] },
    "changing/*": { budgets: ["1000tokens/1mo"], permit_units: ["tokens"] },
  } as const;
  server = await TestServer.start({ services: [provider, trip], rules, logger: () => undefined });
  await advanceToNextMonth(server);
});
afterAll(() => server.stop());

async function spentOf(path: string) {
  const query = `SELECT used FROM sys_limit_amounts WHERE level = '${path}'`;
  return (await rowsOf(server)<{ used: number }>(query))[0]?.used;
}

async function kill(invocationId: string) {
  await fetch(`${server.adminAPIBaseUrl()}/invocations/${invocationId}/kill`, { method: "PATCH" });
}

function send(path: string, input: unknown = null) {
  const headers = { "content-type": "application/json" };
  const request = { method: "POST", headers, body: JSON.stringify(input) };
  return fetch(`${server.baseUrl()}/${path}`, request).then(
    async (response) => ((await response.json()) as { invocationId: string }).invocationId,
  );
}

test.each(["429 retry-after=86400", "429 retry-after=60", "429"])(
  "a tenant whose every call gets %s does not stop another",
  async (refusal) => {
    await server.time.advance("1h");
    const refused: string[] = [];
    const answered: number[] = [];

    for (let round = 0; round < 8; round++) {
      refused.push(await send("restate/scope/long/send/Provider/ask", refusal));
      await server.time.settle();
      const before = countOf("answer");
      await send("restate/scope/short/send/Provider/ask", "");
      await server.time.settle();
      answered.push(countOf("answer") - before);
      await server.time.advance("10s");
    }

    expect(answered).toEqual([0, 1, 1, 1, 1, 1, 1, 1]);
    await Promise.all(refused.map(kill));
  },
);

test("a cancellation ends the hour for which a provider has asked a call to wait", async () => {
  const id = await send("restate/scope/long/send/Provider/ask", "429 retry-after=86400");
  await server.time.advance("1m");
  const before = countOf("no");

  await fetch(`${server.adminAPIBaseUrl()}/invocations/${id}/cancel`, { method: "PATCH" });
  await server.time.advance("1s");

  const query = `SELECT status FROM sys_invocation WHERE id = '${id}' AND status != 'completed'`;
  expect([await rowsOf(server)(query), countOf("no")]).toEqual([[], before]);
});

test("a spent budget refuses a retry: the handler undoes its work, and frees its key", async () => {
  const booked = server.client(trip, "rome").book() as Promise<void>;
  booked.catch(() => undefined);
  await expect.poll(() => countOf("book")).toBe(1);

  await server.time.advance("1m");

  await expect(booked).rejects.toThrow(/429.*The budget of the limit/s);
  expect([countOf("book"), countOf("undo"), await spentOf("refusing/book")]).toEqual([1, 1, 60]);
  expect(await server.client(trip, "rome").look()).toBe("free");
});

test.each(["blind", "own"])("a handler that ignores a refused retry is ended: %s", async (name) => {
  const id = await send(`Trip/${name}/${name}/send`);

  await server.time.advance("5m");

  const answer = await fetch(`${server.baseUrl()}/restate/invocation/${id}/output`);
  expect([answer.status, countOf(name), await spentOf(`refusing/${name}`)]).toEqual([429, 2, 60]);
});

test.each(["renamed", "broken"] as const)("replays on %s code pay for no permit", async (next) => {
  code = "old";
  const id = await send(`Trip/${next}/change/send`);
  await server.time.settle();
  code = next;

  await server.time.advance("5m");

  const query = `SELECT retry_count AS count FROM sys_invocation WHERE id = '${id}'`;
  expect((await rowsOf(server)<{ count: number }>(query))[0]?.count).toBeGreaterThan(5);
  expect([countOf(next), await spentOf(`changing/${next}`)]).toEqual([1, 60]);
  await kill(id);
});

test("a handler learns how many attempts were lost in its step", async () => {
  await send("Trip/paris/hang/send");

  while (countOf("lost 2") === 0) await server.time.advance("10s");

  const lost = done.filter((each) => each.startsWith("lost"));
  expect(lost).toEqual(["lost undefined", "lost 1", "lost 1", "lost 2"]);
});
