// A node with a master key: nothing that users send, keep or return is on its disk in plain text,
// and nobody notices.
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeProcess } from "#fixtures/node-process";
import { callNode, filesWith, queryNode, sendAdmin } from "./encrypted.ts";
import { type Deployment, serveServices, waiting } from "./services.ts";

/** Random, so that no compression hides it. */
const SECRET = `secret${randomBytes(12).toString("hex")}`;

let folder: string;
let deployment: Deployment;
let node: NodeProcess;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "encryption-test-"));
  const file = join(folder, "master.key");
  writeFileSync(file, randomBytes(32).toString("base64"));
  deployment = await serveServices();
  node = await NodeProcess.start({ settings: { ENCRYPTION__MASTER_KEY_FILE: file } });
  await ask("/deployments", { uri: deployment.url });
});

afterAll(async () => {
  await node?.dispose();
  deployment?.close();
  rmSync(folder, { recursive: true, force: true });
});

const ask = <Answer>(path: string, body: unknown) => sendAdmin<Answer>(node, path, body);
const call = (path: string, body?: unknown, headers?: Readonly<Record<string, string>>) =>
  callNode(node, path, body, headers);
const rows = (query: string) => queryNode(node, query);

test("handlers and clients see what they would see without encryption", async () => {
  const first = await call("Vault/a/put", `${SECRET}-1`);
  expect(first.answer).toEqual({
    before: "nothing",
    step: `${SECRET}-1-step`,
    echoed: `${SECRET}-1-call`,
  });
  const second = await call("Vault/a/put", `${SECRET}-2`, { "idempotency-key": "once" });
  expect(second.answer.before).toBe(`${SECRET}-1-state`);
  expect(await call("Vault/a/put", "other", { "idempotency-key": "once" })).toEqual(second);
  expect((await call("Vault/a/read")).answer).toBe(`${SECRET}-2-state`);
  expect((await call("Echo/headers", undefined, { "x-secret": SECRET })).answer).toBe(SECRET);

  const failed = await call("Echo/fail", SECRET);
  expect(failed).toEqual({
    status: 418,
    answer: { message: `${SECRET}-failure`, code: 418, source: "invocation" },
  });
});

test("the lists of a batch are joined, and its result is divided", async () => {
  const [a, b, c] = ["a", "b", "c"].map((name) => `${SECRET}-${name}`);
  const first = call("Echo/together", [a, b]);
  const waits = "SELECT blocked_on FROM sys_scheduler WHERE blocked_on = 'group'";
  await expect.poll(() => rows(waits), { timeout: 60_000 }).toHaveLength(1);
  const calls = await Promise.all([first, call("Echo/inBatch", c)]);
  expect(calls.map(({ answer }) => answer)).toEqual([[`${a}-of-3`, `${b}-of-3`], [`${c}-of-3`]]);
});

test("errors can be read and searched", async () => {
  expect((await call("Echo/stumble", SECRET)).answer).toBe(SECRET);

  const events = await rows("SELECT event_json FROM sys_journal_events");
  expect(String(events[0]?.["event_json"])).toContain(`${SECRET}-stumbled`);
  const failed =
    "SELECT completion_failure FROM sys_invocation WHERE completion_result = 'failure'";
  const [listed] = await rows(failed);
  expect(listed?.["completion_failure"]).toBe(`[418] ${SECRET}-failure`);
});

test("the error of an attempt is not decrypted, whatever it looks like", async () => {
  const text = `sealed:9VNFQUxU${"A".repeat(70)}`;
  const { invocationId } = (await call("Echo/refuse/send", text)).answer;

  const sql = "SELECT last_failure FROM sys_invocation WHERE target_handler_name = 'refuse'";
  await expect
    .poll(() => rows(sql), { timeout: 60_000 })
    .toEqual([{ last_failure: expect.stringContaining(`] ${text}\n`) }]);
  await fetch(`${node.admin}/invocations/${invocationId}/kill`, { method: "PATCH" });
});

test("a value that comes later reaches the handler that waits", async () => {
  const answer = call("Echo/wait", "x");
  while (waiting.length === 0) await sleep(10);
  const path = `restate/awakeables/${waiting[0]}/resolve`;
  expect((await call(path, `${SECRET}-awakened`)).status).toBe(202);
  expect((await answer).answer).toBe(`${SECRET}-awakened`);

  const run = call("Flow/f/run");
  await call("Flow/f/say", `${SECRET}-promised`);
  expect((await run).answer).toBe(`${SECRET}-promised`);
});

test("operators read state and journals, and change state if it is as expected", async () => {
  const [state] = await rows("SELECT value_utf8 FROM state WHERE service_key = 'a'");
  expect(state?.["value_utf8"]).toBe(JSON.stringify(`${SECRET}-2-state`));
  const steps = await rows("SELECT entry_json FROM sys_journal WHERE name = 'step'");
  expect(steps.length).toBeGreaterThan(0);

  const view = async () => {
    const response = await fetch(`${node.admin}/stet/objects/Vault/a`);
    return (await response.json()) as { version: string; state: { value: string }[] };
  };
  const { version, state: shown } = await view();
  expect(shown[0]?.value).toContain(`${SECRET}-2-state`);
  const change = (expected: string) =>
    ask("/services/Vault/state?wait=5s", {
      object_key: "a",
      version: expected,
      new_state: { secret: JSON.stringify(`${SECRET}-changed`) },
    });
  await change(version);
  expect((await call("Vault/a/read")).answer).toBe(`${SECRET}-changed`);
  await expect(change(version)).rejects.toThrow("409");
});

test("neither a running nor a stopped node has contents on its disk", async () => {
  await rows("SELECT count(*) FROM sys_invocation");
  expect(filesWith(node.dataFolder, SECRET)).toEqual([]);
  await node.end();
  // What is not encrypted is found.
  expect(filesWith(node.dataFolder, "Vault")).not.toEqual([]);
  expect(filesWith(node.dataFolder, SECRET)).toEqual([]);
});

test("a node without the key does not start, and says why", async () => {
  const { folder: data, ingress, admin, node: nodeUrl } = node;
  const ports = [ingress, admin, nodeUrl].map((url) => Number(new URL(url).port));
  const other = await NodeProcess.start({ folder: data, ports, startsUnready: true });
  await other.whenSaid("this node has no master key");
  await other.whenEnded();
  expect(other.exitCode).toBe(1);
});
