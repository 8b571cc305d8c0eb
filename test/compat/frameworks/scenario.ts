/**
 * One refund through all faults. The scenario plays model, shop and manager, and expects each
 * request in turn, so a recorded step that runs again shows as a request out of order. Answers are
 * random, so only the journal can carry them into a later attempt.
 */
import { deepStrictEqual, match, ok, rejects } from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { NodeProcess } from "../../fixtures/node-process.ts";
import { type Example, ROOT } from "./examples.ts";
import type { HeldRequest, MockServices } from "./mock-services.ts";

/** A bound for hangs, not for speed. */
const WAIT_MS_MAX = 120_000;
const POLL_MS = 100;
/** Longer than Bun's default idle timeout. */
const SLOW_ANSWER_MS = 15_000;
/** A tool goes on for this long after the one beside it has failed. */
const BESIDE_MS = 1_000;

interface Setup {
  readonly example: Example;
  /** The port on which the example listens. */
  readonly port: number;
  readonly isRunning: () => boolean;
  readonly node: NodeProcess;
  readonly mock: MockServices;
  readonly report: (step: string) => void;
}

/** @throws Error at the first thing that differs from what the manual says */
export async function runScenario(setup: Setup): Promise<void> {
  const { node, mock, report } = setup;
  const [order, status, receipt, text] = [randomUUID(), randomUUID(), randomUUID(), randomUUID()];
  const { usesLibrary } = setup.example;
  const model = (turn: number) => `model after ${(turn - 1) * (usesLibrary ? 2 : 1)}`;
  const [other, first, second] = [randomUUID(), randomUUID(), randomUUID()];
  const beside = usesLibrary ? [{ tool: "find_order", order: other }] : [];
  const found = usesLibrary ? [status, first, second] : [status];
  report("starting");
  await register(setup);
  const sent = await request(`${node.ingress}/Support/answer/send`, "Refund my order");
  const { invocationId } = sent as { readonly invocationId: string };

  report("the model is slow, and then fails");
  const slow = await next(setup, model(1));
  await sleep(SLOW_ANSWER_MS);
  slow.answer([...beside, { tool: "find_order", order }]);
  const running = usesLibrary && (await takeBeside(setup, other));
  if (runsToolsAtOnce(setup.example)) {
    report("a tool fails beside one that still runs");
    (await next(setup, "shop/find", order)).fail();
    await sleep(BESIDE_MS);
  }
  if (running) running.answer(first);
  (await next(setup, "shop/find", order)).answer(status);
  (await failOnce(setup, model(2), status)).answer([...beside, { tool: "refund", order }]);

  report("kill -9 while the agent is suspended");
  if (usesLibrary) (await takeBeside(setup, other)).answer(second);
  const question = await next(setup, "shop/ask", order);
  question.answer("asked");
  // Over HTTP/1.1, a handler is also suspended for a moment after each step.
  await until(setup, "the question is recorded and the agent is suspended", async () => {
    const sql = "SELECT 1 FROM sys_journal WHERE entry_type = 'Notification: Run'";
    if ((await query(node, sql)).length < 4 + 2 * beside.length) return false;
    return (await query(node, "SELECT status FROM sys_invocation"))[0]?.["status"] === "suspended";
  });
  await node.end("SIGKILL");
  await restart(node);
  const { approval } = JSON.parse(question.body) as { readonly approval: string };
  await request(`${node.ingress}/restate/awakeables/${approval}/resolve`, true);

  report("a tool fails");
  (await failOnce(setup, "shop/refund", order)).answer(receipt);

  report("kill -9 while the model answers");
  const interrupted = await next(setup, model(3), ...found, receipt);
  await node.end("SIGKILL");
  interrupted.answer([{ text: "This answer is never recorded." }]);
  await restart(node);
  (await next(setup, model(3), ...found, receipt)).answer([{ text }]);

  const count = mock.requests.length;
  deepStrictEqual(await request(`${node.ingress}/restate/invocation/${invocationId}/attach`), text);
  deepStrictEqual([mock.held, mock.requests.length], [[], count]);
}

async function register(setup: Setup): Promise<void> {
  const { example, port, node } = setup;
  await until(setup, "the example listens", () => isListening(port));
  const words = ["deployments", "register", `localhost:${port}`, "--yes", "--admin", node.admin];
  const stet = (...flags: string[]) =>
    promisify(execFile)(join(ROOT, "src/cli/launcher.js"), [...words, ...flags]);
  if (example.needsHttp1 === undefined) {
    await stet();
    return;
  }
  await rejects(stet(), { stderr: /META0014.*--use-http1\.1/s });
  await stet("--use-http1.1");
}

/** Takes the next request, which must have this name and contain these values. */
async function next(setup: Setup, name: string, ...values: string[]): Promise<HeldRequest> {
  const { held } = setup.mock;
  await until(setup, `the request "${name}" arrives`, () => held.length > 0);
  const taken = held.shift();
  ok(taken?.name === name, `Expected the request "${name}", but got "${taken?.name}"`);
  for (const value of values) ok(taken.body.includes(value), `${value} is not in ${taken.body}`);
  return taken;
}

function runsToolsAtOnce({ usesLibrary, runsToolsInTurn }: Example): boolean {
  return usesLibrary === true && runsToolsInTurn !== true;
}

/** Takes the request of the first of two tools, once the second runs too where it can. */
async function takeBeside(setup: Setup, order: string): Promise<HeldRequest> {
  const { held } = setup.mock;
  if (runsToolsAtOnce(setup.example)) await until(setup, "two tools run", () => held.length > 1);
  if (!held[0]?.body.includes(order)) held.reverse();
  return await next(setup, "shop/find", order);
}

/** Fails a request and returns its retry, which must come from Stet and not from a client. */
async function failOnce(setup: Setup, name: string, value: string): Promise<HeldRequest> {
  const failed = await next(setup, name, value);
  failed.fail();
  const retry = await next(setup, name, value);
  const [row] = await query(setup.node, "SELECT last_failure FROM sys_invocation");
  match(String(row?.["last_failure"]), /503|overloaded/, `Stet has not seen "${name}" fail`);
  // The retry has the same conversation, or the same idempotency key.
  deepStrictEqual(JSON.parse(retry.body), JSON.parse(failed.body));
  return retry;
}

async function restart(node: NodeProcess): Promise<void> {
  node.spawn();
  await node.whenReady();
}

async function until(setup: Setup, what: string, isTrue: () => Promise<boolean> | boolean) {
  const giveUpAtMs = performance.now() + WAIT_MS_MAX;
  while (!(await isTrue())) {
    ok(setup.isRunning(), "The example has exited");
    ok(performance.now() < giveUpAtMs, `Timed out waiting until ${what}`);
    await sleep(POLL_MS);
  }
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, "localhost");
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

async function query(node: NodeProcess, sql: string): Promise<Record<string, unknown>[]> {
  const answer = await request(`${node.admin}/query`, { query: sql });
  return (answer as { readonly rows: Record<string, unknown>[] }).rows;
}

/** Sends a POST if there is a body, and a GET otherwise. */
async function request(url: string, json?: unknown): Promise<unknown> {
  const response = await fetch(url, {
    ...(json === undefined ? {} : { method: "POST", body: JSON.stringify(json) }),
    headers: { accept: "application/json", "content-type": "application/json" },
    signal: AbortSignal.timeout(WAIT_MS_MAX),
  });
  const body = await response.text();
  ok(response.ok, `${url} answers ${response.status}: ${body}`);
  return body === "" ? undefined : JSON.parse(body);
}
