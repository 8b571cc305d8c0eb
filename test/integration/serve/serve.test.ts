// `serve` of both libraries, and the manual's examples for the plain SDKs, as real processes behind
// a node that signs. Needs the built server, and the tools for Python.
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { listeningAddresses, signingVariables } from "#fixtures/closed-service";
import { NodeProcess } from "#fixtures/node-process";
import { type Language, startBalancer, WorkerProcess } from "./worker-process.ts";

const CALLERS = 8;

let node: NodeProcess;
let folder: string;
let keys: object;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "stet-serve-"));
  const { REQUEST_IDENTITY_KEYS, ...settings } = signingVariables(folder);
  keys = { REQUEST_IDENTITY_KEYS };
  node = await NodeProcess.start({ settings });
});

afterAll(async () => {
  await node?.dispose();
  rmSync(folder, { recursive: true });
});

async function post(url: string, body: unknown, extra: object = {}) {
  const headers = { "content-type": "application/json", accept: "application/json", ...extra };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return JSON.parse(text || "null");
}

const until = (check: () => boolean) => vi.waitUntil(check, { timeout: 50_000, interval: 20 });
const register = (port: number) =>
  post(`${node.admin}/deployments`, { uri: `http://127.0.0.1:${port}` });
const send = async (target: string, id: string): Promise<string> =>
  (await post(`${node.ingress}/${target}/send`, id)).invocationId;

/** Returns the head of the response to a request without a signature. */
async function headOf(port: number, path: string) {
  const session = connectHttp2(`http://127.0.0.1:${port}`);
  const [headers] = await once(session.request({ ":path": path }), "response");
  session.destroy();
  return headers;
}

/** Checks that it listens on loopback, names itself, and refuses strangers. Returns the 401. */
async function expectSignatureCheck({ port, child }: WorkerProcess) {
  expect(listeningAddresses(port)).toEqual(["127.0.0.1"]);
  expect((await headOf(port, "/health"))["stet-worker"]).toBe(`${hostname()}/${child.pid}`);
  const refusal = await headOf(port, "/discover");
  expect(refusal[":status"]).toBe(401);
  return refusal;
}

/** Replaces a worker while calls are in steps, and one is idle in a sleep. */
async function expectCleanUpdate(
  service: string,
  balancer: { target: number },
  old: WorkerProcess,
  next: WorkerProcess,
): Promise<void> {
  const prefix = `${old.port}-`;
  const steps = () => [...old.steps, ...next.steps].filter((step) => step.startsWith(prefix));
  const ids = [`${prefix}nap`];
  const sleeper = await send(`${service}/nap`, `${prefix}nap`);
  await until(() => steps().length > 0);
  let isRolling = true;
  const callers = Array.from({ length: CALLERS }, async (_, caller) => {
    // The calls are at different steps when the signal comes.
    await sleep(caller * 40);
    while (isRolling) {
      ids.push(prefix + ids.length);
      await post(`${node.ingress}/${service}/work`, ids.at(-1));
    }
  });
  await until(() => steps().length > 2 * CALLERS);

  balancer.target = next.port;
  old.child.kill("SIGTERM");

  const exitCode = await old.exitCode;
  isRolling = false;
  await Promise.all(callers);
  await fetch(`${node.admin}/invocations/${sleeper}/cancel`, { method: "PATCH" });
  await (await fetch(`${node.ingress}/restate/attach/${sleeper}`)).text();
  await until(() => next.steps.includes(`${prefix}nap.b`));
  expect(steps().sort()).toEqual(ids.flatMap((id) => [`${id}.a`, `${id}.b`]).sort());
  expect(exitCode, old.errors).toBe(0);
  expect(old.errors).not.toContain("Traceback");
}

describe.concurrent.each<Language>(["TypeScript", "Python"])("%s", (language) => {
  // One test has all of this, because starting a worker takes most of its CPU time.
  test("rolling updates repeat no step, and a step that is too long is named", async () => {
    const service = `Roll${language}`;
    const start = (...words: string[]) => WorkerProcess.start(language, [service, ...words], keys);
    using plain = await start("plain");
    using library = await start("library");
    using impatient = await start("library", "300");
    using balancer = await startBalancer(plain.port);
    await register(balancer.port);
    await expectSignatureCheck(plain);
    expect((await expectSignatureCheck(library))["stet-worker"]).toBeUndefined();

    await expectCleanUpdate(service, balancer, plain, library);
    await expectCleanUpdate(service, balancer, library, impatient);

    const query = `SELECT event_json FROM sys_journal_events WHERE event_type = 'TransientError'
      AND id IN (SELECT id FROM sys_invocation WHERE target_service_name = '${service}')`;
    expect((await post(`${node.admin}/query`, { query })).rows).toEqual([]);

    const id = await send(`${service}/hang`, "long");
    await until(() => impatient.steps.includes("long"));
    impatient.child.kill("SIGTERM");
    expect(await impatient.exitCode).toBe(1);
    expect(impatient.errors).toMatch(/Calls cut off at the end of shutdown_?timeout:\s1\./i);
    expect(impatient.errors).toContain(`${service}/hang ${id}`);
  });

  test("a replay check logs nothing, and a real attempt logs its errors", async () => {
    const service = `Check${language}`;
    using worker = await WorkerProcess.start(language, [service, "library"], keys);
    await register(worker.port);
    await send(`${service}/nap`, "nap");
    await until(() => worker.steps.includes("nap.a"));
    await post(`${node.ingress}/${service}/work`, "work");

    const check = { uri: `http://127.0.0.1:${worker.port}`, unfinished: false };
    expect(await post(`${node.admin}/stet/replay`, check)).toMatchObject({ calls: 2, failures: 0 });
    expect(worker.steps).toEqual(["nap.a", "work.a", "work.b"]);

    // The check's header means nothing if a caller sends it.
    await post(`${node.ingress}/${service}/drift/send`, "drift", { "stet-replay-check": "1" });
    await until(() => /out of stock.*\(570\)/s.test(worker.errors));
    expect(worker.errors.split("out of stock")[0]).not.toContain("(570)");
  });

  test("a second signal ends it before its timeout", async () => {
    const service = `Twice${language}`;
    using worker = await WorkerProcess.start(language, [service, "library", "600000"], keys);
    await register(worker.port);
    await send(`${service}/hang`, "long");
    await until(() => worker.steps.includes("long"));

    // Signals that come close together count as one.
    const signals = setInterval(() => worker.child.kill("SIGINT"), 200);

    expect(await worker.exitCode.finally(() => clearInterval(signals))).toBe(130);
    expect(worker.errors).toContain("Calls cut off at a second signal: 1.");
  });

  test("a new connection gets a GOAWAY, and mute or lost ones do not delay the end", async () => {
    const variables = { OWN_HANDLER: "clean" };
    using worker = await WorkerProcess.start(language, ["Idle", "library"], variables);
    const [late, mute] = [1, 2].map(() => connect(worker.port, "127.0.0.1").on("error", () => {}));
    // The worker accepts connections in their order. It loses this one in the middle of a response.
    const lost = connectHttp2(`http://127.0.0.1:${worker.port}`, {
      settings: { initialWindowSize: 0 },
    });
    await once(lost.request({ ":path": "/health" }), "response");
    lost.destroy();

    worker.child.kill("SIGTERM");
    await until(() => listeningAddresses(worker.port).length === 0);
    const session = connectHttp2("http://worker", { createConnection: () => late as never });

    expect((await once(session, "goaway"))[0]).toBe(0);
    expect(await worker.exitCode).toBe(0);
    const tooLate = connectHttp2("http://worker", { createConnection: () => mute as never });
    expect((await once(tooLate, "goaway"))[0], "a client that begins after the end").toBe(0);
    expect(worker.steps, "the program's own handler of the signal").toEqual(["clean"]);
    expect(worker.errors).toContain("not checked. In production, set REQUEST_IDENTITY_KEYS");
  });
});

test.concurrent("Python drains beside a call that has lost its connection", async () => {
  using worker = await WorkerProcess.start("Python", ["Lost", "library"], keys);
  using balancer = await startBalancer(worker.port);
  await register(balancer.port);
  await send("Lost/linger", "long");
  await until(() => worker.steps.includes("long"));
  balancer.cutConnections();
  await until(() => worker.steps.includes("cleans"));

  worker.child.kill("SIGTERM");

  expect(await worker.exitCode, worker.errors).toBe(0);
  expect(worker.steps).toContain("clean");
});

test.concurrent("TypeScript names the calls that the program's own exit cuts off", async () => {
  const variables = { ...keys, OWN_HANDLER: "exit" };
  using worker = await WorkerProcess.start("TypeScript", ["Hasty", "library"], variables);
  await register(worker.port);
  const id = await send("Hasty/hang", "long");
  await until(() => worker.steps.includes("long"));

  worker.child.kill("SIGTERM");

  expect(await worker.exitCode).toBe(1);
  expect(worker.errors).toContain(`Hasty/hang ${id}`);
  expect(worker.errors).toContain("before you call process.exit");
});
