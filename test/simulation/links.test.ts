// Method: whole nodes under virtual time. A workflow makes a link and then does what its test
// says, and clients post to the ingress as a provider would.
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { deflateSync, gzipSync } from "node:zlib";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { decodeJson } from "#base/json-bytes";
import { DataDirectory } from "../../cluster/membership/data-directory.ts";
import { BackedUpBank, type BankOptions } from "./nodes/backed-up-bank.ts";
import { type Handler, TerminalError } from "./nodes/sim-attempt.ts";
import type { HttpRequest } from "./nodes/sim-ports.ts";
import type { SimServer } from "./nodes/sim-server.ts";

/**
 * `race` waits for the link, or for so many milliseconds; `work` is a step that takes so long;
 * `ask` replaces the link with a new one.
 */
type Line = readonly ["wait" | "ask"] | readonly ["race" | "sleep" | "work", number];
interface Script {
  readonly lines: readonly Line[];
  /** Without it, the link is for an awakeable. */
  readonly promise?: string | undefined;
  readonly scope: string;
  readonly link?: object;
  /** Makes the handler keep its waits to itself until it suspends, as some SDKs do. */
  readonly isSilent?: boolean;
}

const LONG_MS = 3_600_000;
const PROMISE = "payment-provider-has-called-back";
const KINDS = [
  ["an awakeable", undefined],
  ["a promise", PROMISE],
] as const;
const [RESOLVED, ANSWERED] = ["200 resolved", "409 PROMISE_ALREADY_COMPLETED"];
const CANCELLED = "409 PROMISE_NOT_AWAITED";

/** By the key of the workflow: the path of its link, and the value that it has got. */
const paths = new Map<string, string>();
const values = new Map<string, unknown>();

const run: Handler = async (attempt, input) => {
  const { lines, promise, scope, link, isSilent } = input as Script;
  const { key } = attempt;
  [attempt.followsSdk, attempt.isPatient] = [!isSilent, true];
  const makeLink = async () => {
    const { id: awakeable, awaited: signal } = attempt.awakeable();
    const target = promise ? { workflow: "Flow", key, scope, promise } : { awakeable };
    const about = { ...target, from_body: true, expires_in: "366d", ...link };
    const asked = await attempt.call({ service: "stet.links", handler: "resolve" }, about);
    paths.set(key, ((await attempt.value(asked)) as { path: string }).path);
    return promise ? await attempt.promise(promise, "get") : signal;
  };
  let awaited = await makeLink();
  for (const [kind, ms = 0] of lines) {
    try {
      if (kind === "ask") awaited = await makeLink();
      else if (kind === "work") await attempt.run("work", () => attempt.deployment.pause(ms));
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

const get = (path: string) => post(path, undefined, { method: "GET" });

async function cancel(id: string | undefined): Promise<void> {
  await bank.manage("PATCH", `/invocations/${id}/cancel`);
  await bank.world.runFor(1_000);
}

const MOMENTS: Record<string, Omit<Script, "scope">> = {
  "before the first wait": { lines: [["sleep", 20_000]] },
  "in a sleep between two waits": {
    lines: [
      ["race", 500],
      ["sleep", 20_000],
    ],
  },
  "in a step between two waits": {
    lines: [
      ["race", 500],
      ["work", 20_000],
    ],
  },
  "of a handler that reports no waits": {
    lines: [
      ["race", 500],
      ["sleep", 20_000],
    ],
    isSilent: true,
  },
};

test.each(Object.entries(MOMENTS))("a link takes an answer %s", async (_, script) => {
  const lines = [...script.lines, ["wait"] as const];
  const keys: string[] = [];
  for (const [, promise] of KINDS) {
    const { path, key } = await begin({ ...script, lines, promise });
    keys.push(key);

    expect([await get(path), await post(path, 1), await post(path, 2)]).toEqual([
      "200 open",
      RESOLVED,
      ANSWERED,
    ]);
  }
  await bank.world.runFor(21_000);
  expect(keys.map((key) => values.get(key))).toEqual([1, 1]);
});

test.each(KINDS)(
  "%s takes an answer while suspended or paused between waits",
  async (_, promise) => {
    const lines: Line[] = [["race", 70_000], ["sleep", 100_000], ["wait"]];
    const suspended = await begin({ promise, lines });
    const paused = await begin({ promise, lines: [["race", 500], ["sleep", 5_000], ["wait"]] });
    await bank.manage("PATCH", `/invocations/${paused.id}/pause`);
    await bank.world.runFor(140_000);

    expect([await post(suspended.path, 1), await post(paused.path, 2)]).toEqual([
      RESOLVED,
      RESOLVED,
    ]);
    await bank.manage("PATCH", `/invocations/${paused.id}/resume`);
    await bank.world.runFor(40_000);
    expect([values.get(suspended.key), values.get(paused.key)]).toEqual([1, 2]);
  },
);

test.each(KINDS)("%s takes no answer after its expiry or a kill", async (_, promise) => {
  const expired = await begin({ promise, link: { expires_in: "1s" }, lines: [["wait"]] });
  const killed = await begin({ promise, lines: [["wait"]] });
  await bank.manage("PATCH", `/invocations/${killed.id}/kill`);

  expect([await post(expired.path, 1), await post(killed.path, 1)]).toEqual([
    "401 SIGNED_TOKEN_INVALID",
    "409 INVOCATION_ALREADY_COMPLETED",
  ]);
});

test.each(KINDS)("each cancellation closes the earlier links of %s", async (_, promise) => {
  const lines: Line[] = [["wait"], ["ask"], ["race", 500], ["sleep", 9_000], ["wait"]];
  const [once, twice] = [await begin({ promise, lines }), await begin({ promise, lines })];
  const askedAgain = ({ key }: { key: string }) => paths.get(key) as string;
  await cancel(once.id);
  await cancel(twice.id);
  expect(await get(askedAgain(twice))).toBe("200 open");

  await cancel(twice.id);

  expect([await get(once.path), await post(once.path, 1)]).toEqual([CANCELLED, CANCELLED]);
  expect(await post(askedAgain(twice), 2)).toBe(CANCELLED);
  expect(await post(askedAgain(once), 3)).toBe(RESOLVED);
  await bank.world.runFor(10_000);
  expect(values.get(once.key)).toBe(3);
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
