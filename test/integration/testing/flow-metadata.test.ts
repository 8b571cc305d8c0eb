// Limits by metadata and permits, with the real SDK, under virtual time, and with encryption.
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { TestServer } from "#libraries/testing/index";

interface Question {
  readonly tenant: string;
  readonly max?: number;
  readonly uses?: number;
}

const serde = restate.serde.json as restate.Serde<unknown>;
const json = { inputSerde: serde, outputSerde: serde };
const started: string[] = [];

const model = restate.service({
  name: "Model",
  metadata: {
    "stet.limit": "model/{$.tenant}",
    "stet.cost": "tokens={$.max}",
    "stet.used": "tokens={$.usage.total}",
  },
  handlers: {
    ask: async (_context: restate.Context, { tenant, max, uses = max }: Question) => {
      started.push(tenant);
      return { usage: { total: uses } };
    },
  },
});
const mail = restate.service({
  name: "Mail",
  metadata: { "stet.rate": "1/1h" },
  handlers: { post: async (_context: restate.Context, to: string) => void started.push(to) },
});
const agent = restate.service({
  name: "Agent",
  handlers: {
    ask: (context: restate.Context, question: Question) =>
      context.serviceClient(model).ask(question),
    step: async (context: restate.Context, { tenant, max, uses }: Question) => {
      const limits = { service: "stet.limits", ...json };
      const parameter = { limit: `model/${tenant}`, cost: { tokens: max } };
      const permit = await context.genericCall({ ...limits, method: "acquire", parameter });
      await context.run("ask", () => void started.push(tenant));
      const used = { tokens: uses };
      context.genericSend({ ...limits, method: "release", parameter: { permit, used } });
      return typeof permit;
    },
  },
});

const folder = mkdtempSync(join(tmpdir(), "stet-flow-"));
let server: TestServer;
beforeAll(async () => {
  const key = join(folder, "master.key");
  writeFileSync(key, randomBytes(32).toString("base64"), { mode: 0o600 });
  const budgets = ["100tokens/1d"];
  server = await TestServer.start({
    services: [model, mail, agent],
    logger: () => undefined,
    settings: { STET_ENCRYPTION__MASTER_KEY_FILE: key },
    rules: { "model/*": { budgets }, "model/strict": { budgets, when_spent: "refuse" } },
  });
  server.time.stop();
});
beforeEach(async () => {
  // Each test begins an hour into a day of its own.
  const dayMs = 24 * 3_600_000;
  await server.time.advance(dayMs - (server.time.now().getTime() % dayMs) + 3_600_000);
  started.length = 0;
});
afterAll(async () => {
  await server.stop();
  rmSync(folder, { recursive: true });
});

function request(url: string, value: unknown, method = "POST"): Promise<Response> {
  const headers = { "content-type": "application/json" };
  return fetch(url, { method, headers, body: JSON.stringify(value) });
}
const post = (path: string, value: unknown) => request(`${server.baseUrl()}/${path}`, value);
const admin = (path: string, value: unknown, method?: string) =>
  request(`${server.adminAPIBaseUrl()}/${path}`, value, method);

async function startedAfter(span: string): Promise<readonly string[]> {
  await server.time.advance(span);
  return started.splice(0).sort();
}

test("each tenant has a budget, which results settle and the next day renews", async () => {
  const { ask } = server.client(model);
  await ask({ tenant: "acme", max: 90, uses: 10 });
  await server.client(agent).ask({ tenant: "acme", max: 90 });
  await post("Model/ask/send", { tenant: "acme", max: 1 });
  await ask({ tenant: "other", max: 100 });

  expect(await startedAfter("22h")).toEqual(["acme", "acme", "other"]);
  expect(await startedAfter("2h")).toEqual(["acme"]);
});

test("a call or send that a limit refuses is told when to try again", async () => {
  await server.client(model).ask({ tenant: "strict", max: 100 });

  for (const path of ["Model/ask", "Model/ask/send"]) {
    const refused = await post(path, { tenant: "strict", max: 1 });
    expect([refused.status, refused.headers.get("retry-after")]).toEqual([429, `${23 * 3_600}`]);
    expect(await refused.json()).toMatchObject({ budget: { level: "model/strict", amount: 100 } });
    expect((await post(path, { tenant: "strict", max: 101 })).status).toBe(400);
  }
  expect(started).toEqual(["strict"]);
});

test("a call that does not say its cost fails, wherever it comes from", async () => {
  const question = { tenant: "vague" };
  const schedule = { call: "Model/ask", json: question, every: "1h" };

  for (const refused of [
    await post("Model/ask", question),
    await post("Agent/ask", question),
    await admin("stet/schedules/vague", schedule, "PUT"),
  ]) {
    expect([refused.status, await refused.text()]).toEqual([
      400,
      expect.stringContaining("{$.max} is missing"),
    ]);
  }
  expect(started).toEqual([]);
});

test("calls of a schedule count against the limit that its encrypted input names", async () => {
  const schedule = { call: "Model/ask", json: { tenant: "cron", max: 40 }, every: "1h", times: 3 };
  expect((await admin("stet/schedules/cron", schedule, "PUT")).ok).toBe(true);

  expect(await startedAfter("10h")).toEqual(["cron", "cron"]);
  expect(await startedAfter("14h")).toEqual(["cron"]);
});

test("a schedule notes the failure when its handler has come to read a cost that it lacks", async () => {
  const schedule = { call: "Model/ask", json: { tenant: "old", max: 1 }, every: "1h", times: 1 };
  await admin("stet/schedules/old", schedule, "PUT");
  await admin("services/Model", { cost: "tokens={$.other}" }, "PATCH");

  expect(await startedAfter("2h")).toEqual([]);

  await admin("services/Model", { cost: "tokens={$.max}" }, "PATCH");
  const found = await fetch(`${server.adminAPIBaseUrl()}/stet/schedules/old`);
  expect(await found.text()).toMatch(/"failed".*\[400\]/);
});

test("a step waits for its permit", async () => {
  const { step } = server.client(agent);
  expect(await step({ tenant: "steps", max: 90, uses: 50 })).toBe("string");
  await step({ tenant: "steps", max: 50, uses: 50 });
  await post("Agent/step/send", { tenant: "steps", max: 1, uses: 1 });

  expect(await startedAfter("1h")).toEqual(["steps", "steps"]);
  expect(await startedAfter("1d")).toEqual(["steps"]);
  await expect(step({ tenant: "steps", max: -1 })).rejects.toThrow("whole numbers");
});

test("a restart from a prefix takes the permits again that are open there", async () => {
  const first = await post("Agent/step", { tenant: "again", max: 60, uses: 30 });
  const restart = (from: number) =>
    admin(
      `invocations/${first.headers.get("x-restate-id")}/restart-as-new?from=${from}`,
      {},
      "PATCH",
    );
  started.length = 0;

  // Each run reserves 60 of 100 and uses 30, so a day has room for two.
  expect((await restart(1)).status).toBe(200);
  expect(await startedAfter("1m")).toEqual(["again"]);

  // The sixth entry releases the permit, so this one needs no room.
  const { new_invocation_id: id } = (await (await restart(6)).json()) as {
    new_invocation_id: string;
  };
  await server.time.advance("1m");
  expect((await fetch(`${server.baseUrl()}/restate/invocation/${id}/output`)).status).toBe(200);

  await restart(1);
  expect(await startedAfter("1h")).toEqual([]);
  expect(await startedAfter("1d")).toEqual(["again"]);
});

test("a short form needs no rule, and an operator can change it", async () => {
  for (const to of ["a", "b", "c"]) await post("Mail/post/send", to);
  expect(await startedAfter("50m")).toHaveLength(1);
  expect(await startedAfter("30m")).toHaveLength(1);

  expect((await admin("services/Mail", { rate: "fast" }, "PATCH")).status).toBe(400);
  expect((await admin("services/Mail", { rate: "100/1s" }, "PATCH")).status).toBe(200);

  expect(await startedAfter("2s")).toHaveLength(1);
});
