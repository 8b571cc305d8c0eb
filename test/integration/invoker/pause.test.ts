// An operator pauses handlers that are at a step: what the steps have done is kept.
import { createServer, type Http2Server } from "node:http2";
import { setTimeout as sleep } from "node:timers/promises";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { until } from "#fixtures/back-off";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";

/** Steps that have begun, and what ends them. */
const begun: string[] = [];
const gates = new Map<string, (error?: Error) => void>();

function finish(name: string, error?: Error): void {
  gates.get(name)?.(error);
}

function step(name: string): Promise<string> {
  begun.push(name);
  return new Promise((resolve, reject) => {
    gates.set(name, (error) => (error === undefined ? resolve(name) : reject(error)));
  });
}

const till = restate.service({
  name: "Till",
  handlers: {
    pay: async (context: restate.Context, order: string) => {
      const paid = await context.run("charge", () => step(`${order} charge`));
      const sent = await context.run("send", () => step(`${order} send`));
      return `${paid}, ${sent}`;
    },
    both: async (context: restate.Context, order: string) => {
      const print = context.run("print", () => step(`${order} print`));
      const pack = context.run("pack", () => step(`${order} pack`));
      return (await restate.RestatePromise.all([print, pack])).join(", ");
    },
    hurry: async (context: restate.Context, order: string) => {
      const slow = context.run("slow", () => step(`${order} slow`));
      return Promise.race([slow, step(`${order} quick`)]);
    },
    hang: restate.handlers.handler(
      { inactivityTimeout: 100, abortTimeout: 100 },
      async (context: restate.Context, order: string) =>
        context.run("hang", () => step(`${order} hang`)),
    ),
  },
});

let deployment: Http2Server;
let node: NodeProcess;

beforeAll(async () => {
  const [port = 0] = await findFreePorts(1);
  const logger = () => undefined;
  deployment = createServer(restate.createEndpointHandler({ services: [till], logger }));
  await new Promise<void>((resolve) => {
    deployment.listen(port, "127.0.0.1", resolve);
  });
  node = await NodeProcess.start();
  await ask("POST", "/deployments", { uri: `http://127.0.0.1:${port}` });
});

afterAll(async () => {
  await node?.dispose();
  deployment?.close();
});

async function ask<Answer>(method: string, path: string, body?: unknown) {
  const response = await fetch(`${node.admin}${path}`, {
    method,
    headers: { "content-type": "application/json", accept: "application/json" },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  return { status: response.status, json: (text === "" ? {} : JSON.parse(text)) as Answer };
}

async function start(handler: string, order: string): Promise<string> {
  const response = await fetch(`${node.ingress}/restate/send/Till/${handler}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(order),
  });
  return ((await response.json()) as { readonly invocationId: string }).invocationId;
}

async function statusOf(id: string): Promise<string | undefined> {
  const query = `SELECT status FROM sys_invocation WHERE id = '${id}'`;
  const { json } = await ask<{ rows: { status: string }[] }>("POST", "/query", { query });
  return json.rows[0]?.status;
}

async function resultOf(id: string): Promise<string> {
  const response = await fetch(`${node.ingress}/restate/invocation/${id}/attach`);
  return (await response.json()) as string;
}

/** Steps of an order that have begun, each time. */
function stepsOf(order: string): string[] {
  return begun.filter((name) => name.startsWith(order)).map((name) => name.slice(order.length + 1));
}

/** Starts a handler, and pauses it when these steps have begun. */
async function pauseAt(handler: string, order: string, steps: readonly string[]): Promise<string> {
  const id = await start(handler, order);
  await until(() => steps.every((name) => gates.has(`${order} ${name}`)));
  expect((await ask("PATCH", `/invocations/${id}/pause`)).status).toBe(202);
  return id;
}

async function sentenceOf(id: string): Promise<string> {
  type View = { readonly sentence: readonly { readonly text: string }[] };
  const { json } = await ask<View>("GET", `/stet/invocations/${id}`);
  return json.sentence.map(({ text }) => text).join("");
}

async function resume(id: string): Promise<void> {
  expect((await ask("PATCH", `/invocations/${id}/resume`)).status).toBe(200);
}

const isPaused = (id: string) => until(async () => (await statusOf(id)) === "paused");

describe("an invocation that is paused during a step", () => {
  test("goes on with the result of the step when it is resumed", async () => {
    const id = await pauseAt("pay", "a", ["charge"]);
    expect(await statusOf(id)).toBe("running");
    expect(await sentenceOf(id)).toContain("It pauses when the step that is running has ended.");
    // Long enough for a server that repeats the step, or starts the next one, to do so.
    await sleep(1_000);
    finish("a charge");
    await isPaused(id);
    expect(stepsOf("a")).toEqual(["charge"]);

    await resume(id);

    await until(() => gates.has("a send"));
    finish("a send");
    expect(await resultOf(id)).toBe("a charge, a send");
    expect(stepsOf("a")).toEqual(["charge", "send"]);
  });

  test("keeps the results of all steps that were running", async () => {
    const id = await pauseAt("both", "b", ["print", "pack"]);
    finish("b pack");
    finish("b print");
    await isPaused(id);

    await resume(id);

    expect(await resultOf(id)).toBe("b print, b pack");
    expect(stepsOf("b")).toHaveLength(2);
  });

  test("goes on without a pause if it was resumed before the step has ended", async () => {
    const id = await pauseAt("pay", "c", ["charge"]);

    await resume(id);

    finish("c charge");
    await until(() => gates.has("c send"));
    finish("c send");
    expect(await resultOf(id)).toBe("c charge, c send");
    expect(stepsOf("c")).toEqual(["charge", "send"]);
  });

  test("tells its result when it is resumed if the handler has ended meanwhile", async () => {
    const id = await pauseAt("hurry", "d", ["slow", "quick"]);
    finish("d quick");
    await isPaused(id);

    await resume(id);

    expect(await resultOf(id)).toBe("d quick");
    expect(stepsOf("d").toSorted()).toEqual(["quick", "slow"]);
  });

  test("is paused when the step fails, and repeats it", async () => {
    const id = await pauseAt("pay", "e", ["charge"]);
    finish("e charge", new Error("no bank"));
    await isPaused(id);
    gates.clear();

    await resume(id);

    await until(() => gates.has("e charge"));
    expect(stepsOf("e")).toEqual(["charge", "charge"]);
  });

  test("is paused after the timeouts of its service when the step hangs", async () => {
    const id = await pauseAt("hang", "f", ["hang"]);

    await isPaused(id);

    expect(stepsOf("f")).toEqual(["hang"]);
  });
});
