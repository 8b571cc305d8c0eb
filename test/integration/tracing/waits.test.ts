// The spans of the times in which an invocation waits. Needs the built server.
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { OtlpCollector } from "#fixtures/otlp-collector";
import { until } from "../../compat/conformance/support/wait.ts";
import { post, serveTraced } from "./traced-services.ts";

const SLOTS = 2;

/** Of the calls that are in their step. */
const releases: (() => void)[] = [];

const gate = restate.service({
  name: "Gate",
  handlers: {
    hold: (context: restate.Context) =>
      context.run("hold", () => new Promise<void>((resolve) => releases.push(resolve))),
    pass: async () => {},
    follow: async (context: restate.Context, id: string) => {
      await context.attach(restate.InvocationIdParser.fromString(id));
    },
  },
});
const review = restate.workflow({
  name: "Review",
  handlers: {
    run: async (context: restate.WorkflowContext) => await context.promise("verdict"),
    decide: async (context: restate.WorkflowSharedContext) => {
      await context.promise("verdict").resolve("yes");
    },
  },
  options: { inactivityTimeout: { milliseconds: 1 } },
});

const deployment = await serveTraced([gate, review]);
const collector = await OtlpCollector.start("http");
let node: NodeProcess;

beforeAll(async () => {
  const settings = {
    TRACING_ENDPOINT: `otlp+http://127.0.0.1:${collector.port}`,
    OTEL_BSP_SCHEDULE_DELAY: "20",
    DEFAULT_NUM_PARTITIONS: "1",
    WORKER__INVOKER__CONCURRENT_INVOCATIONS_LIMIT: String(SLOTS),
  };
  node = await NodeProcess.start({ settings });
  await deployment.register(node);
});

afterAll(async () => {
  await node.dispose();
  deployment.close();
  collector.close();
});

async function send(path: string, input: unknown = null): Promise<string> {
  return (await post(`${node.ingress}/${path}`, input)).id;
}

async function change(method: string, path: string, body?: unknown): Promise<void> {
  const headers = { "content-type": "application/json" };
  const answer = await fetch(node.admin + path, { method, headers, body: JSON.stringify(body) });
  expect(answer.ok, await answer.text()).toBe(true);
}

function whenRow(id: string, condition: string) {
  const query = `SELECT id FROM sys_invocation WHERE id = '${id}' AND ${condition}`;
  return until(condition, async () =>
    (await post(`${node.admin}/query`, { query })).text.includes(id),
  );
}

/** The attributes of a span, which has to be below the start of its invocation. */
async function attributesOf(id: string, name: string) {
  const find = (start: string) =>
    collector.spans.find(
      (span) => span.values["restate.invocation.id"] === id && span.name.startsWith(start),
    );
  const { parentSpanId, values } = await until(name, () => find(name));
  expect(parentSpanId).toBe(find("invocation-start")?.spanId);
  return values;
}

/** Sends a call while others hold what it needs, and names what its span says it waited for. */
async function queueBehind(count: number, pathOf: (handler: string) => string) {
  for (let i = 0; i < count; i++) await send(pathOf("hold"));
  await until("they are in their step", () => releases.length === count);
  const id = await send(pathOf("pass"));
  // A short wait gets no span.
  await whenRow(id, "created_at < now() - INTERVAL '50 milliseconds'");
  for (const release of releases.splice(0)) release();
  return (await attributesOf(id, "invocation-queued Gate/pass"))["stet.queue"];
}

test("a pause, a promise and an attach each have a span", async () => {
  const id = await send("Review/a/run/send");
  const follower = await send("Gate/follow/send", id);
  await whenRow(id, "status = 'suspended'");
  await whenRow(follower, "journal_size > 1");
  await change("PATCH", `/invocations/${id}/pause`);
  await whenRow(id, "status = 'paused'");
  await change("PATCH", `/invocations/${id}/resume`);

  await send("Review/a/decide");

  await attributesOf(id, "invocation-paused Review/{key}/run");
  await attributesOf(follower, "attach");
  expect(await attributesOf(id, "promise")).toMatchObject({
    "restate.journal.command.name": "verdict",
  });
});

test("a wait for a slot of the node has a span", async () => {
  expect(await queueBehind(SLOTS, (handler) => `Gate/${handler}/send`)).toBe("slot");
});

test("a wait for a concurrency limit has a span", async () => {
  await change("PUT", "/limits/rules", [{ pattern: "narrow", limits: { concurrency: 1 } }]);

  expect(await queueBehind(1, (name) => `restate/scope/narrow/send/Gate/${name}`)).toBe("limit");
});
