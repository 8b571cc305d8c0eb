// Calls that are hard to replay: in the middle of a step, cancelled, restarted, or very long.
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, expect, test } from "vitest";
import { eventually } from "#fixtures/eventually";
import { TestServer } from "#libraries/testing/index";
import {
  type ReplayRequest,
  ReplayResponseError,
  ReplayTarget,
  replayCalls,
} from "#runtime/replay-check/index";
import { problemsOf, replayWith, rowsOf, serve, step } from "./recording.ts";

type Handler = (context: restate.Context) => Promise<unknown>;
const NEVER = new Promise<never>(() => undefined);
const MONTH = { days: 30 };

/** One server for all tests, since its first query takes long; each has a service of its own. */
const NAMES = Array.from({ length: 30 }, (_, at) => `Jobs${at}`);
const recorded = new Map<string, Handler>();
let server: TestServer;
let name = "";

beforeAll(async () => {
  const services = NAMES.map((each) => jobs(async (c) => await recorded.get(each)?.(c), each));
  server = await TestServer.start({ services, logger: () => undefined });
});
afterAll(() => server.stop());

function jobs(work: Handler, service = name) {
  return restate.service({ name: service, handlers: { work } });
}

/** Starts a call, and waits until its journal has so many entries. */
async function record(work: Handler, size: number, headers = {}): Promise<string> {
  name = NAMES[recorded.size] as string;
  recorded.set(name, work);
  const url = `${server.baseUrl()}/${name}/work/send`;
  const response = await fetch(url, { method: "POST", headers });
  const { invocationId } = (await response.json()) as { readonly invocationId: string };
  await journalHas(invocationId, size);
  return invocationId;
}

async function journalHas(id: string, size: number): Promise<void> {
  const query = `SELECT journal_size FROM sys_invocation WHERE id = '${id}'`;
  const isThere = async () => expect(await rowsOf(server)(query)).toEqual([{ journal_size: size }]);
  await eventually(isThere);
}

async function replay(work: Handler): Promise<readonly string[]> {
  const report = await replayWith(server, [jobs(work)]);
  expect(report.calls).toBeGreaterThan(0);
  return problemsOf(report);
}

test("a step that is running is compared and not run, as are the steps behind it", async () => {
  const work =
    (slow: string, quick: string): Handler =>
    async (c) => {
      const upload = step(c, slow, NEVER);
      await step(c, quick, 1);
      await upload;
    };
  await record(work("upload", "index"), 4);

  expect(await replay(work("upload", "index"))).toEqual([]);
  expect(await replay(work("store", "index"))).toEqual([expect.stringContaining('run "upload"')]);
  expect(await replay(work("upload", "list"))).toEqual([expect.stringContaining('run "index"')]);
});

test("a last step that is running is compared and not run", async () => {
  await record((c) => step(c, "upload", NEVER), 2);

  expect(await replay((c) => step(c, "upload", 1))).toEqual([]);
  expect(await replay((c) => step(c, "store", 1))).toEqual([expect.stringContaining("upload")]);
});

test("no function runs, even in code that takes other steps each time", async () => {
  await record((c) => c.sleep(MONTH), 2);
  let count = 0;

  const problems = await replay(async (c) => {
    const wait = c.sleep(MONTH);
    if (count++ > 0) await step(c, "remind", 1);
    await wait;
  });

  expect([count, problems]).toEqual([2, []]);
});

test("code that fails right behind the recorded steps is reported", async () => {
  await record((c) => step(c, "load", 1).then(() => c.awakeable().promise), 3);

  const problems = await replay(async (c) => c.sleep(-(await step(c, "load", 1))));

  expect(problems).toEqual([expect.stringContaining("negative sleep duration")]);
});

/** Pauses a call once an attempt of it has failed. */
async function pauseFailing(id: string): Promise<void> {
  const has = (query: string) =>
    eventually(async () => expect(await rowsOf(server)(query)).not.toEqual([]));
  await has(`SELECT id FROM sys_journal_events WHERE id = '${id}'`);
  await fetch(`${server.adminAPIBaseUrl()}/invocations/${id}/pause`, { method: "PATCH" });
  await has(`SELECT id FROM sys_invocation WHERE id = '${id}' AND status = 'paused'`);
}

function throwing(message: string, first = "load"): Handler {
  return (c) => step(c, first, 1).then(() => Promise.reject(new Error(message)));
}

test("a call that the old code fails too is listed, and not held against the new", async () => {
  const id = await record(throwing("bad file"), 3);
  await pauseFailing(id);
  const [row] = await rowsOf(server)<{ at: string }>(
    `SELECT pinned_deployment_id AS at FROM sys_invocation WHERE id = '${id}'`,
  );
  const failuresWith = async (choice: Partial<ReplayRequest>) =>
    (await replayWith(server, [jobs(throwing("bad file"))], rowsOf(server), choice)).failures;

  expect(await replayWith(server, [jobs(throwing("bad file"))])).toMatchObject({
    failures: 0,
    already_failing: 1,
    handlers: [{ already_failing: [{ problem: "after the last step: bad file" }] }],
  });
  expect(await replay(throwing("bad file at noon"))).toEqual([]);
  expect(await replay(throwing("bad file", "read"))).toEqual([expect.stringContaining("load")]);
  expect(await failuresWith({ ids: [id] })).toBe(1);
  expect(await failuresWith({ replaces: row?.at, services: [name] })).toBe(1);
});

test("a step that keeps failing excuses no exception of the new code", async () => {
  const id = await record((c) => c.run("load", () => Promise.reject(new Error("down"))), 2);
  await pauseFailing(id);

  const problems = await replay(() => Promise.reject(new Error("down")));

  expect(problems).toEqual([expect.stringContaining("down")]);
});

/** Sleeps for a month, unless one of these signals comes. */
function waitingFor(...names: readonly string[]): Handler {
  return (c) => restate.RestatePromise.race([c.sleep(MONTH), ...names.map((at) => c.signal(at))]);
}

async function isWaiting(id: string, column: string): Promise<void> {
  const query = `SELECT id FROM sys_invocation WHERE id = '${id}' AND ${column} IS NOT NULL`;
  await eventually(async () => expect(await rowsOf(server)(query)).toHaveLength(1));
}

test("code has to wait for each signal that the call waits for", async () => {
  await isWaiting(await record(waitingFor("yes", "no"), 2), "last_awaiting_on_future_json");

  expect(await replay(waitingFor("no", "yes", "maybe"))).toEqual([]);
  expect(await replay(waitingFor("yes", "never"))).toEqual([expect.stringContaining('"no"')]);
});

test("a suspended call needs its awakeable, and its signal among others", async () => {
  const work =
    (skipped: number, signal = "paid"): Handler =>
    async (c) => {
      const { promise } = Array.from({ length: skipped + 1 }, () => c.awakeable()).pop() ?? {};
      await step(c, "tell", 1);
      await restate.RestatePromise.allSettled([promise ?? c.sleep(MONTH), c.signal(signal)]);
    };
  await fetch(`${server.adminAPIBaseUrl()}/services/${NAMES[recorded.size]}`, {
    method: "PATCH",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ inactivity_timeout: "0s" }),
  });
  await isWaiting(await record(work(0), 3), "suspended_waiting_future_json");

  expect(await replay(work(0))).toEqual([]);
  expect(await replay(work(1))).toEqual([expect.stringContaining("its awakeable")]);
  expect(await replay(work(0, "settled"))).toEqual([expect.stringContaining('"paid"')]);
});

test("a call that a signal has ended needs code that waits for it", async () => {
  const work =
    (isOther: boolean): Handler =>
    async (c) => {
      const { id, promise } = c.awakeable();
      c.resolveAwakeable(id, 1);
      await (isOther ? c.signal("other") : promise);
    };
  await record(work(false), 4);

  expect(await replay(work(false))).toEqual([]);
  expect(await replay(work(true))).toEqual([expect.stringContaining("its awakeable")]);
});

test("a call that was killed for an exception is not held against the code", async () => {
  const work = throwing("bad file");
  const id = await record(work, 3);

  await fetch(`${server.adminAPIBaseUrl()}/invocations/${id}/kill`, { method: "PATCH" });

  await eventually(async () => expect(await replay(work)).toEqual([]));
});

test("a handler reads the idempotency key that its call had", async () => {
  const work: Handler = (c) => step(c, `charge ${c.request().idempotencyKey}`, 1);
  await record(work, 4, { "idempotency-key": "order-1" });

  expect(await replay(work)).toEqual([]);
});

test("a cancelled call repeats its compensation", async () => {
  const work =
    (name: string): Handler =>
    (c) =>
      c.sleep(MONTH).catch(() => step(c, name, 1));
  const id = await record(work("refund"), 2);
  await fetch(`${server.adminAPIBaseUrl()}/invocations/${id}/cancel`, { method: "PATCH" });
  await journalHas(id, 6);

  expect(await replay(work("refund"))).toEqual([]);
  expect(await replay(work("repay"))).toEqual([expect.stringContaining('run "refund"')]);
});

test("a call that was restarted from a step has the random numbers of the first", async () => {
  const work: Handler = (c) => step(c, `charge ${c.rand.uuidv4()}`, 1);
  let id = await record(work, 4);
  for (const from of [0, 2, 2]) {
    const url = `${server.adminAPIBaseUrl()}/invocations/${id}/restart-as-new?from=${from}`;
    const response = await fetch(url, { method: "PATCH" });
    id = ((await response.json()) as { readonly new_invocation_id: string }).new_invocation_id;
    await journalHas(id, 4);
  }

  expect(await replay(work)).toEqual([]);
});

test("a service that has become an object is reported", async () => {
  const work: Handler = (c) => c.sleep(MONTH);
  await record(work, 2);

  const report = await replayWith(server, [restate.object({ name, handlers: { work } })]);

  expect(problemsOf(report)).toEqual([expect.stringContaining("was a service")]);
});

/** Replays against a deployment that gives the same answer to everything. */
function replayAgainst(
  answer: string,
  versions = { minProtocolVersion: 5, maxProtocolVersion: 7 },
) {
  const services = [{ name, type: "service", handlers: [{ name: "work" }] }];
  const manifest = { services, ...versions } as unknown as ReplayTarget["manifest"];
  const body = Buffer.from(answer, "latin1");
  const target = new ReplayTarget(manifest, async () => ({ status: 200, body }));
  return replayCalls({ ask: rowsOf(server), target, count: 1 });
}

test.each([
  ["nothing", ""],
  ["a page", "<html>Welcome</html>"],
  ["half a message", "\0\x02\0\0\0\0\0\x09\x08"],
  ["an end before the end of the journal", "\0\x03\0\0\0\0\0\0"],
])("an answer that is %s does not pass", async (_, answer) => {
  await record((c) => c.sleep(MONTH), 2);

  await expect(replayAgainst(answer)).rejects.toThrow(ReplayResponseError);
});

test.each([
  ["a violation of the protocol", "\0\x02\0\0\0\0\0\x08\x08\xbb\x04\x12\x03bad", "bad"],
  ["a suspension before the last step", "\0\x01\0\0\0\0\0\0", "waits"],
])("%s is reported", async (_, answer, problem) => {
  await record((c) => c.sleep(MONTH), 2);

  expect(problemsOf(await replayAgainst(answer))).toEqual([expect.stringContaining(problem)]);
});

test("an SDK that does not speak the protocol version of a running call is reported", async () => {
  await record((c) => c.sleep(MONTH), 2);

  const report = await replayAgainst("", { minProtocolVersion: 5, maxProtocolVersion: 5 });

  expect(problemsOf(report)).toEqual([expect.stringContaining("protocol version")]);
});

test("a journal that is too long is counted as skipped", async () => {
  const work: Handler = (c) => step(c, "load", "x".repeat(1_000));
  await record(work, 4);
  const ask = rowsOf(server);
  const replayUpTo = (bytes: number) =>
    serve([jobs(work)], async (uri) => {
      const target = await ReplayTarget.open(uri, false);
      const choice = { count: 1, withCompleted: true, journalBytesMax: bytes };
      return await replayCalls({ ask, target, ...choice }).finally(target.close);
    });

  expect(await replayUpTo(2_000)).toMatchObject({ calls: 0, skipped: 1 });
  expect(await replayUpTo(3_000)).toMatchObject({ calls: 1, skipped: 0, failures: 0 });
});

test("a mistake near the end of 10,000 steps is found", { timeout: 120_000 }, async () => {
  const work =
    (waitsAt: number): Handler =>
    async (c) => {
      for (let at = 0; at < 10_000; at++) {
        if (at === waitsAt) await c.awakeable().promise;
        void c.sleep(MONTH, `reminder ${at}`);
      }
      await c.awakeable().promise;
    };
  await record(work(-1), 10_001);

  expect(await replay(work(-1))).toEqual([]);
  expect(await replay(work(9_990))).toEqual([expect.stringContaining('sleep "reminder 9990"')]);
});
