// Method: whole nodes under virtual time. A workflow makes a link and then does what its test
// says, and clients post to the ingress as a provider would.
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { deflateSync, gzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { decodeJson } from "#base/json-bytes";
import { anyOf } from "#fixtures/partition-commands";
import { adaptEventsToFormat } from "#runtime/partition/leadership/event-format";
import { DataDirectory } from "../../cluster/membership/data-directory.ts";
import { BackedUpBank, type BankOptions } from "./nodes/backed-up-bank.ts";
import { type Handler, TerminalError } from "./nodes/sim-attempt.ts";
import type { HttpRequest } from "./nodes/sim-ports.ts";
import type { SimServer } from "./nodes/sim-server.ts";

/** `race` waits for the link, or for so many milliseconds; `work` is a step that takes so long. */
type Line = readonly ["wait"] | readonly ["race" | "sleep" | "work", number];
interface Script {
  readonly lines: readonly Line[];
  /** Without it, the link is for an awakeable. */
  readonly promise?: string | undefined;
  readonly scope: string;
  readonly link?: object;
}

const LONG_MS = 3_600_000;
const PROMISE = "payment-provider-has-called-back";
const KINDS = [
  ["an awakeable", undefined],
  ["a promise", PROMISE],
] as const;
const [RESOLVED, ANSWERED] = ["200 resolved", "409 PROMISE_ALREADY_COMPLETED"];
const LEFT = "409 PROMISE_NOT_AWAITED";

/** By the key of the workflow: the path of its link, and the value that it has got. */
const paths = new Map<string, string>();
const values = new Map<string, unknown>();

const run: Handler = async (attempt, input) => {
  const { lines, promise, scope, link } = input as Script;
  const { key } = attempt;
  [attempt.followsSdk, attempt.isPatient] = [true, true];
  const { id: awakeable, awaited: signal } = attempt.awakeable();
  const target = promise ? { workflow: "Flow", key, scope, promise } : { awakeable };
  const about = { ...target, from_body: true, expires_in: "366d", ...link };
  const asked = await attempt.call({ service: "stet.links", handler: "resolve" }, about);
  paths.set(key, ((await attempt.value(asked)) as { path: string }).path);
  const awaited = promise ? await attempt.promise(promise, "get") : signal;
  for (const [kind, ms = 0] of lines) {
    try {
      if (kind === "work") await attempt.run("work", () => attempt.deployment.pause(ms));
      else if (kind === "sleep") await attempt.value(await attempt.sleep(ms));
      else if (kind === "race") await attempt.await(awaited, await attempt.sleep(ms));
      else values.set(key, await attempt.value(awaited));
    } catch (error) {
      // After a cancellation, the next lines are its compensation.
      if (!(error instanceof TerminalError)) throw error;
    }
  }
};
const handlers = new Map([["Flow/run", run]]);

const folder = mkdtempSync(join(tmpdir(), "links-"));
let bank: BackedUpBank;

function start(more: Partial<BankOptions>): Promise<BackedUpBank> {
  const settings = { partitionCount: 1, digestIntervalMs: 0, concurrentAttemptsMax: 1_000 };
  return BackedUpBank.start({ seed: 1, machines: 1, settings, handlers, ...more });
}

beforeAll(async () => {
  const masterKeyFile = join(folder, "key");
  writeFileSync(masterKeyFile, "a".repeat(64));
  bank = await start({ machines: 2, encryption: { masterKeyFile } });
  const isActive = async () => (await bank.operate<{ state: string }>("keys.list")).state;
  while ((await isActive()) !== "active") await bank.world.runFor(200);
});

afterAll(() => rmSync(folder, { recursive: true }));

/** Starts a workflow whose key and scope are UUIDs, and lets it run for a second. */
async function begin(script: Omit<Script, "scope">, on = bank) {
  const [key, scope] = [randomUUID(), randomUUID()];
  const path = `/restate/scope/${scope}/send/Flow/${key}/run`;
  const sent = await on.world.settle(ask(on, 0, { path, json: { ...script, scope } }));
  while (!paths.has(key)) await on.world.runFor(200);
  await on.world.runFor(1_000);
  return { key, scope, id: sent["invocationId"], path: paths.get(key) as string };
}

async function ask({ cluster }: BackedUpBank, node: number, request: Partial<HttpRequest>) {
  const server = cluster.servers[node] as SimServer;
  const answer = await server.ask({ port: "ingress", method: "POST", path: "", ...request });
  const json = decodeJson<Record<string, string>>(answer?.body as Uint8Array);
  return { ...json, said: `${answer?.status} ${json["error"] ?? json["status"]}` } as typeof json;
}

async function post(path: string, json: unknown, more: Partial<HttpRequest> = {}, on = bank) {
  return (await on.world.settle(ask(on, 0, { path, json, ...more })))["said"];
}

test.each(KINDS)("%s takes the same body again, as long as Stet keeps it", async (_, promise) => {
  const { path, id } = await begin({ promise, lines: [["wait"], ["sleep", 2_000]] });
  const postBoth = async () => [await post(path, { a: 1 }), await post(path, { a: 2 })];

  expect(await postBoth()).toEqual([RESOLVED, ANSWERED]);
  expect(await postBoth()).toEqual([RESOLVED, ANSWERED]);
  await bank.world.runFor(3_000);
  expect(await postBoth()).toEqual([RESOLVED, expect.stringMatching(/^409/)]);
  await bank.manage("PATCH", `/invocations/${id}/purge-journal`);
  expect(await post(path, { a: 1 })).toBe(promise ? RESOLVED : "409 INVOCATION_ALREADY_COMPLETED");
  await bank.manage("PATCH", `/invocations/${id}/purge`);
  expect(await post(path, { a: 1 })).toBe("404 INVOCATION_NOT_FOUND");
});

test.each(KINDS)("of posts that race for %s, those of the winner succeed", async (_, promise) => {
  const { path, key } = await begin({ promise, lines: [["wait"]] });
  const bodies = [1, 1, 2, 2];

  const asking = bodies.map((json, at) => ask(bank, at % 2, { path, json }));
  const answers = await bank.world.settle(Promise.all(asking));
  await bank.world.runFor(1_000);

  expect(bodies.filter((_, at) => answers[at]?.["said"] === RESOLVED)).toEqual([
    values.get(key),
    values.get(key),
  ]);
});

test.each(KINDS)("a link for %s has at most 200 characters", async (_, promise) => {
  const { path, key, scope } = await begin({ promise, lines: [["wait"]] });
  const named = { workflow: "Flow", key, scope, expires_in: "366d" };
  const others = [{ action: "result" }, { action: "reject", promise: "a".repeat(50) }];

  expect(path.length).toBeLessThanOrEqual(200);
  for (const other of others) {
    const { json } = await bank.manage("POST", "/stet/links", { ...named, ...other });
    expect(json["path"]?.length).toBeLessThanOrEqual(200);
  }
});

test("until the upgrade is finished, links have the form that 0.4.0 reads", async () => {
  const format = vi.spyOn(DataDirectory.prototype, "formatVersion", "get").mockReturnValue(5);
  onTestFinished(() => format.mockRestore());
  const old = await start({});
  const { path, key, scope } = await begin({ promise: PROMISE, lines: [["wait"]] }, old);
  const target = { workflow: "Flow", key, scope, promise: PROMISE };
  const made = await old.manage("POST", "/stet/links", { action: "resolve", ...target });

  for (const each of [path, made.json["path"]]) {
    const grant = Buffer.from(each?.split(".")[3] as string, "base64url");
    expect(decodeJson(grant)).toMatchObject({ kind: "link", target });
  }
  expect([await post(path, 1, {}, old), await post(path, 1, {}, old)]).toEqual([
    RESOLVED,
    RESOLVED,
  ]);
});

test("until the upgrade is finished, no record has the earlier races of a handler", () => {
  const earlierRaces = anyOf([], [17]);
  const event = { kind: "suspend", future: anyOf([1]), recordEvent: true, earlierRaces } as const;

  expect(adaptEventsToFormat([event], 5)).toEqual([{ ...event, earlierRaces: undefined }]);
  expect(adaptEventsToFormat([event], 6)).toEqual([event]);
});

test("a packed body is unpacked within max_bytes", async () => {
  const { path, key } = await begin({ link: { max_bytes: 7 }, lines: [["wait"]] });
  const postAs = (encoding: string, body: Uint8Array) =>
    post(path, undefined, { body, headers: { "content-encoding": encoding } });

  expect([
    await postAs("compress", Buffer.from("1")),
    await postAs("gzip", Buffer.from("1")),
    await postAs("gzip", gzipSync('{"a":12}')),
    await postAs("gzip", gzipSync("a".repeat(2 ** 19))),
    await postAs("gzip", gzipSync("a=1")),
    await postAs("GZIP", gzipSync('{"a":1}')),
    await postAs("deflate", deflateSync('{"a":1}')),
    await postAs("identity", Buffer.from('{"a":1}')),
  ]).toEqual([
    "415 UNSUPPORTED_MEDIA_TYPE",
    "400 INVALID_ARGUMENT",
    ...Array(2).fill("413 PAYLOAD_TOO_LARGE"),
    "400 INVALID_ARGUMENT",
    ...Array(3).fill(RESOLVED),
  ]);
  await bank.world.runFor(1_000);
  expect(values.get(key)).toEqual({ a: 1 });
});

test("no link succeeds after its handler has stopped waiting", async () => {
  const timeOut = (afterMs: number): Line[] => [
    ["race", afterMs],
    ["sleep", LONG_MS],
  ];
  const [brief, long, cancelled] = [[], [], []] as [string[], string[], string[]];
  for (const [, promise] of KINDS) {
    brief.push((await begin({ promise, lines: timeOut(500) })).path);
    long.push((await begin({ promise, lines: timeOut(70_000) })).path);
    // The cancellation comes before the handler has begun to wait.
    const { id, path } = await begin({ promise, lines: [["sleep", LONG_MS], ...timeOut(0)] });
    await bank.manage("PATCH", `/invocations/${id}/cancel`);
    cancelled.push(path);
    const killed = await begin({ promise, lines: [["wait"]] });
    await bank.manage("PATCH", `/invocations/${killed.id}/kill`);
    expect(await post(killed.path, 1)).toBe("409 INVOCATION_ALREADY_COMPLETED");
  }

  for (const path of [...brief, ...cancelled]) expect(await post(path, 1)).toBe(LEFT);
  // The handlers are suspended by now, so the invoker has forgotten them.
  await bank.world.runFor(140_000);
  for (const path of [...brief, ...long, ...cancelled]) {
    expect([await post(path, 1), await post(path, undefined, { method: "GET" })]).toEqual([
      LEFT,
      LEFT,
    ]);
  }
});

test.each(KINDS)("%s takes an answer before and between its waits", async (_, promise) => {
  const early = await begin({ promise, lines: [["sleep", 5_000], ["wait"]] });
  expect(await post(early.path, "early")).toBe(RESOLVED);
  const reminds = await begin({ promise, lines: [["race", 500], ["work", 2_000], ["wait"]] });
  expect(await post(reminds.path, "reminds")).toBe(RESOLVED);
  const slow = await begin({ promise, lines: [["race", 500], ["work", 8_000], ["wait"]] });
  expect(await post(slow.path, "refused")).toBe("503 HANDLER_BUSY");
  await bank.world.runFor(5_000);
  expect(await post(slow.path, "slow")).toBe(RESOLVED);
  await bank.world.runFor(1_000);

  const got = [early, reminds, slow].map(({ key }) => values.get(key));
  expect(got).toEqual(["early", "reminds", "slow"]);
});

test.each(KINDS)(
  "after its key is destroyed, %s tells no answer from another",
  async (_, promise) => {
    const { path, scope } = await begin({ promise, lines: [["wait"], ["sleep", LONG_MS]] });
    await post(path, 1);

    await bank.operate("keys.destroy", { scope });

    expect([await post(path, 1), await post(path, 2)]).toEqual(Array(2).fill("410 KEY_DESTROYED"));
  },
);

test("after a restore, a link is as it was at the moment", async () => {
  const source = await start({ backup: { intervalMs: undefined, archiveIntervalMs: undefined } });
  const waits = () => begin({ lines: [["wait"]] }, source);
  const [before, after] = [await waits(), await waits()];
  await post(before.path, 1, {}, source);
  await source.backUp();
  await post(after.path, 1, {}, source);
  const lost = await waits();

  const copy = await source.restored(
    { restoreBackup: "latest", restorePartitions: 3 },
    { handlers },
  );

  expect([
    await post(before.path, 1, {}, copy),
    await post(after.path, 2, {}, copy),
    await post(lost.path, 1, {}, copy),
  ]).toEqual([RESOLVED, RESOLVED, "404 INVOCATION_NOT_FOUND"]);
  expect(await post(before.path, 2, {}, copy)).toMatch(/^409/);
  await copy.world.runFor(1_000);
  expect(values.get(after.key)).toBe(2);
});
