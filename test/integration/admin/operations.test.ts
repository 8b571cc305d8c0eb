// Operations on many invocations, on a node whose invocations are in every state.
import { createServer, type Http2Server } from "node:http2";
import * as restate from "@restatedev/restate-sdk";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { forEachLimited } from "#async/for-each-limited";
import type { BulkOperationPreview, BulkOperationStatus } from "#core/api-types/bulk";
import type { InvocationList, InvocationSummary } from "#core/api-types/lists";
import { until } from "#fixtures/back-off";
import { findFreePorts } from "#fixtures/free-ports";
import { NodeProcess } from "#fixtures/node-process";
import { outputOf, runBuilt } from "#fixtures/run-built";

const JSON_TYPE = { "content-type": "application/json" };
const RESTARTED = { code: "INVOCATION_ALREADY_RESTARTED" };
const ALL_RESTARTED = {
  exitCode: 4,
  stderr: expect.stringContaining("All selected invocations were restarted already"),
};
const HOUR = { initialInterval: 3_600_000 };
const shop = restate.service({
  name: "Shop",
  handlers: {
    sell: async () => "sold",
    refuse: async () => {
      throw new restate.TerminalError("out of stock");
    },
    fail: restate.handlers.handler({ retryPolicy: HOUR }, async () => {
      throw new Error("bank is closed");
    }),
    wait: restate.handlers.handler({ inactivityTimeout: 0 }, async (context: restate.Context) => {
      await context.sleep({ hours: 1 });
    }),
    work: () => new Promise<void>(() => undefined),
  },
});
const service = restate.object({
  name: "Desk",
  handlers: { hold: () => new Promise<void>(() => undefined) },
});
/** The inputs of the runs of `Bank`, all of which fail. */
const paid: number[] = [];
async function pay(_: restate.ObjectContext, items: number[]): Promise<void> {
  paid.push(...items);
  throw new restate.TerminalError("the bank declines");
}
const bank = restate.object({
  name: "Bank",
  handlers: {
    batch: restate.handlers.object.exclusive({ metadata: { "stet.batch": "max-wait=1h" } }, pay),
    last: restate.handlers.object.exclusive({ metadata: { "stet.debounce": "quiet=1h" } }, pay),
    close: async () => undefined,
  },
});
const order = restate.workflow({ name: "Order", handlers: { run: async () => "done" } });

let deployment: Http2Server;
let node: NodeProcess;

beforeAll(async () => {
  const [port = 0] = await findFreePorts(1);
  const logger = () => undefined;
  const handler = restate.createEndpointHandler({ services: [shop, service, order, bank], logger });
  deployment = createServer(handler);
  await new Promise<void>((resolve) => {
    deployment.listen(port, "127.0.0.1", resolve);
  });
  node = await NodeProcess.start();
  await ask("POST", "/deployments", { uri: `http://127.0.0.1:${port}` });
  // The first question builds the index, without which operations are refused.
  await until(async () => {
    const { json } = await ask<{ indexing: object | null }>("GET", "/stet/invocations?limit=1");
    return json.indexing === null ? true : undefined;
  });
});

afterAll(async () => {
  await node?.dispose();
  deployment?.close();
});

async function ask<Answer>(method: string, path: string, body?: unknown) {
  const response = await fetch(`${node.admin}${path}`, {
    method,
    headers: { "content-type": "application/json" },
    ...(body === undefined ? {} : { body: JSON.stringify(body) }),
  });
  const text = await response.text();
  return { status: response.status, json: (text === "" ? {} : JSON.parse(text)) as Answer };
}

function invocations(...words: readonly string[]) {
  return runBuilt(["invocations", ...words, "--admin", node.admin]);
}

async function send(target: string): Promise<string> {
  const response = await fetch(`${node.ingress}/restate/send/${target}`, { method: "POST" });
  return ((await response.json()) as { readonly invocationId: string }).invocationId;
}

async function statesOf(ids: readonly string[]): Promise<readonly (string | undefined)[]> {
  const query = `SELECT id, status FROM sys_invocation WHERE id IN ('${ids.join("','")}')`;
  const response = await fetch(`${node.admin}/query`, {
    method: "POST",
    headers: { "content-type": "application/json", accept: "application/json" },
    body: JSON.stringify({ query }),
  });
  const { rows } = (await response.json()) as { rows: { id: string; status: string }[] };
  return ids.map((id) => rows.find((row) => row.id === id)?.status);
}

/** Waits for the end of an operation. */
function ended(id: string): Promise<BulkOperationStatus> {
  return until(async () => {
    const { json } = await ask<BulkOperationStatus>("GET", `/stet/operations/${id}`);
    return json.ended_at === null ? undefined : json;
  });
}

const STATES = [
  ...["running", "pending", "scheduled", "backing-off", "suspended", "paused"],
  ...["completed", "completed", "completed"],
];

/** One invocation for each of `STATES`; the one that is to be paused is not yet. */
async function oneOfEach(key: string): Promise<readonly string[]> {
  const holder = await send(`Desk/${key}/hold`);
  const others = [
    ...[`Desk/${key}/hold`, "Shop/sell?delay=1h", "Shop/fail", "Shop/wait", "Shop/wait"],
    ...["Shop/sell", "Shop/refuse", `Order/${key}/run`],
  ];
  return [holder, ...(await Promise.all(others.map((target) => send(target))))];
}

async function untilIn(ids: readonly string[], expected: readonly string[]): Promise<void> {
  await until(async () => {
    const states = await statesOf(ids);
    return states.every((state, i) => state === expected[i]) ? true : undefined;
  });
}

describe("an operation on invocations in every state", () => {
  const verbs = ["pause", "resume", "restart-as-new", "purge", "cancel", "kill"] as const;
  let idsOf: ReadonlyMap<string, readonly string[]>;

  beforeAll(async () => {
    const sets = await Promise.all(verbs.map(oneOfEach));
    idsOf = new Map(verbs.map((verb, i) => [verb, sets[i] ?? []]));
    const toPause = sets.map((ids) => ids[STATES.indexOf("paused")] ?? "");
    await untilIn(
      toPause,
      toPause.map(() => "suspended"),
    );
    await ask("POST", "/stet/operations", { verb: "pause", ids: toPause });
    await untilIn(
      sets.flat(),
      sets.flatMap(() => STATES),
    );
  });

  test.each(verbs)("does what its dry run has said: %s", async (verb) => {
    const ids = idsOf.get(verb);

    const dryRun = { verb, ids, dry_run: true };
    const foreseen = await ask<BulkOperationPreview>("POST", "/stet/operations", dryRun);
    const begun = await ask<BulkOperationStatus>("POST", "/stet/operations", { verb, ids });

    expect([foreseen.status, begun.status]).toEqual([200, 202]);
    const done = await ended(begun.json.id);
    expect(done).toMatchObject({ state: "done", matching: 9, tried: 9 });
    expect(done.changed).toBeGreaterThan(0);
    expect(done.changed).toBe(foreseen.json.examples.length);
    expect(sorted(done)).toEqual(sorted(foreseen.json));
  });
});

function sorted({ refusals }: BulkOperationStatus | BulkOperationPreview) {
  return refusals
    .map((refusal) => ({ ...refusal, ids: [...refusal.ids].sort() }))
    .sort((left, right) => left.reason.localeCompare(right.reason));
}

describe.each([
  ["batch", [1, 2, 3]],
  ["last", [3]],
])("after the run of the group %s has failed", (handler, once) => {
  const call = (path: string, body?: unknown) =>
    fetch(`${node.ingress}/Bank/${path}`, {
      method: "POST",
      ...(body !== undefined && { headers: JSON_TYPE, body: JSON.stringify(body) }),
    });
  const operate = async (selection: object) => {
    const body = { verb: "restart-as-new", ...selection };
    const { json } = await ask<BulkOperationStatus>("POST", "/stet/operations", body);
    expect(await ended(json.id)).toMatchObject({ matching: 1, changed: 1 });
  };
  const command = (...words: readonly string[]) =>
    outputOf(["invocations", "restart", ...words, "--yes"], {
      env: { RESTATE_ADMIN_URL: node.admin },
    });

  /** The plain call ends the wait of the group, and returns when its run has failed. */
  async function failIn(key: string): Promise<readonly string[]> {
    for (const item of [1, 2, 3]) await call(`${key}/${handler}/send`, [item]);
    await call(`${key}/close`);
    const list = () => ask<InvocationList>("GET", `/stet/invocations?show=failed+key:${key}`);
    const ids = async () => (await list()).json.invocations.map(({ id }) => id);
    await expect.poll(ids).toHaveLength(handler === "batch" ? 4 : 3);
    expect(paid.splice(0)).toEqual(once);
    return ids();
  }

  test.each<[string, (key: string, ids: readonly string[]) => Promise<unknown>]>([
    ["filter", (key) => operate({ show: `failed key:${key}` })],
    ["ids", (_, ids) => operate({ ids })],
    ["words", (key) => command("failed", `key:${key}`)],
    ["target", (key) => command(`Bank/${key}/${handler}`)],
  ])("a restart by %s runs each item once", async (way, restart) => {
    const key = `${handler}-${way}`;

    await restart(key, await failIn(key));

    await call(`${key}/close`);
    expect(paid.splice(0)).toEqual(once);
  });

  test("a call that is restarted without its run has its own input", async () => {
    const oldest = (await failIn(handler)).at(-1);

    await operate({ show: `failed id:${oldest}` });

    await call(`${handler}/close`);
    expect(paid.splice(0)).toEqual([1]);
  });

  test("the summary counts runs, and not the calls that they have answered", async () => {
    const counts = async () => {
      const { json } = await ask<InvocationSummary>("GET", "/stet/summary");
      const cause = json.causes.find((each) => each.handler === handler);
      return [json.handlers.find((each) => each.handler === handler)?.counts.failed, cause?.count];
    };

    // Each of the five tests has had a run and a restart.
    await expect.poll(counts).toEqual([10, 10]);
  });

  test("a repeated restart leaves out the run, and the calls that it has answered", async () => {
    const ids = await failIn(`${handler}-twice`);
    const words = ["failed", `id:${ids.join()}`];
    await command(...words);
    await call(`${handler}-twice/close`);
    paid.length = 0;

    for (const show of [words.join(" "), `id:${ids.at(-1)}`]) {
      const body = { verb: "restart-as-new", show };
      const refused = { matching: 1, refusals: [{ ...RESTARTED, count: 1 }] };
      const preview = await ask("POST", "/stet/operations", { ...body, dry_run: true });
      const begun = await ask<BulkOperationStatus>("POST", "/stet/operations", body);
      expect([preview.json, await ended(begun.json.id)]).toMatchObject([refused, refused]);
    }
    await expect(command(...words)).rejects.toMatchObject(ALL_RESTARTED);
    expect((await invocations("rerun", `${ids.at(-1)}`)).stderr).toContain("already, as inv_");
  });
});

describe("an operation on a filter", () => {
  test.each([
    ['failing handler:fail error:"BANK is" tries:>0 -key:a*,b_ since:1h until:2099-01-01', true],
    ["waits:time took:<1h", false],
    ["scheduled 100%", false],
  ])("finds what the words say: %s", async (show, isThere) => {
    const body = { verb: "kill", show, dry_run: true };
    const { status, json } = await ask<BulkOperationPreview>("POST", "/stet/operations", body);

    expect([status, json.matching > 0]).toEqual([200, isThere]);
  });

  test("restarts what has failed, once, and none of what that brings", async () => {
    const before = await Promise.all(Array.from({ length: 5 }, () => send("Shop/refuse")));
    await until(async () => {
      const states = await statesOf(before);
      return states.every((state) => state === "completed") ? true : undefined;
    });
    const filter = { verb: "restart-as-new", show: `failed id:${before.join()}` };

    const tooFew = await ask("POST", "/stet/operations", { ...filter, at_most: 4 });
    const begun = await ask<BulkOperationStatus>("POST", "/stet/operations", {
      ...filter,
      at_most: 5,
    });

    expect([tooFew.status, begun.status]).toEqual([409, 202]);
    expect(await ended(begun.json.id)).toMatchObject({ changed: 5, tried: 5, failed_show: null });
  });

  test("continues a restart with the rest, and repeats a call only by its id", async () => {
    const ids = await Promise.all(Array.from({ length: 3 }, () => send("Shop/refuse")));
    await untilIn(ids, ["completed", "completed", "completed"]);
    const show = `id:${ids.join()}`;
    const restart = async (...words: readonly string[]): Promise<string> => {
      const line = ["invocations", "restart", ...words, "--yes", "--json", "--admin", node.admin];
      return JSON.parse(await outputOf(line)).invocations[0].id;
    };
    const operate = async (selection: object) => {
      const body = { verb: "restart-as-new", ...selection };
      return ended((await ask<BulkOperationStatus>("POST", "/stet/operations", body)).json.id);
    };

    const first = await restart(show, "--limit", "1");

    expect.soft(await restart(show, "--limit", "1")).not.toBe(first);
    expect(await operate({ show })).toMatchObject({
      changed: 1,
      refusals: [{ ...RESTARTED, count: 2 }],
      failed_show: null,
    });
    expect(await restart(first)).toBe(first);
    expect(await operate({ ids })).toMatchObject({ changed: 0 });
  });

  test("restarts each call once, beside the command and other requests", async () => {
    const ids = await Promise.all(Array.from({ length: 3 }, () => send("Shop/refuse")));
    await untilIn(ids, ["completed", "completed", "completed"]);
    const show = `id:${ids.join()}`;
    const body = { verb: "restart-as-new", show, per_second: 1 };
    const { json } = await ask<BulkOperationStatus>("POST", "/stet/operations", body);
    const line = ["invocations", "restart", show, "--deployment", "keep", "--yes"];

    await Promise.all([
      ...[1, 2, 3].map(() => ask("PATCH", `/invocations/${ids[0]}/restart-as-new?once=true`)),
      outputOf([...line, "--admin", node.admin]).catch((error: Error) => {
        expect(error).toMatchObject(ALL_RESTARTED);
      }),
      ended(json.id),
    ]);

    const query = `SELECT id FROM sys_invocation WHERE restarted_from IN ('${ids.join("', '")}')`;
    const answer = await fetch(`${node.admin}/query`, {
      method: "POST",
      headers: { ...JSON_TYPE, accept: "application/json" },
      body: JSON.stringify({ query }),
    });
    expect(await answer.json()).toHaveProperty("rows.length", 3);
  });

  test("names a call's restart before the prompt for another, and in its description", async () => {
    const id = await send("Shop/refuse");
    await untilIn([id], ["completed"]);
    const first = await invocations("restart", id, "--yes", "--json");
    const newId = JSON.parse(first.stdout).invocations[0].new_invocation_id;

    expect(first.stderr).not.toContain("already");
    expect.soft(first.stderr).toContain("If the caller sent an idempotency key");
    for (const verb of ["restart", "rerun"]) {
      expect.soft(await invocations(verb, id)).toMatchObject({
        exitCode: 3,
        stderr: expect.stringContaining(`${id} was restarted already, as ${newId}`),
      });
    }
    expect.soft((await invocations("describe", id)).stdout).toMatch(RegExp(`as +${newId}`));
    const { stdout } = await invocations("describe", id, "--json");
    expect(JSON.parse(stdout).superseded_by).toBe(newId);
  });

  test.each([1, 501])("the command fails in one way once all %i are restarted", async (count) => {
    const since = new Date().toISOString();
    await forEachLimited(Array.from({ length: count }), 16, async () => {
      await (await fetch(`${node.ingress}/Shop/sell`, { method: "POST" })).text();
    });
    const words = ["handler:sell", `since:${since}`, `until:${new Date().toISOString()}`];
    const body = { verb: "restart-as-new", show: `ended ${words.join(" ")}`, dry_run: true };
    await expect
      .poll(() => ask("POST", "/stet/operations", body))
      .toHaveProperty("json.matching", count);
    const restart = (...more: string[]) => invocations("restart", ...words, "--yes", ...more);
    // With two idle processes, both commands select before either restarts.
    await Promise.all([restart("--dry-run"), restart("--dry-run")]);

    const both = await Promise.all([restart(), restart()]);

    both.sort((left, right) => left.exitCode - right.exitCode);
    expect.soft(both).toMatchObject([{ exitCode: 0 }, ALL_RESTARTED]);
    for (const more of [[], ["--limit", "5"], ["--dry-run"]])
      expect.soft(await restart(...more)).toMatchObject({ ...ALL_RESTARTED, stdout: "" });
  });

  test("can be stopped, and what it was refused is a filter for the next", async () => {
    const waiting = await Promise.all(Array.from({ length: 8 }, () => send("Shop/sell?delay=1h")));
    const sold = await send("Shop/sell");
    await until(async () => ((await statesOf([sold]))[0] === "completed" ? true : undefined));
    const ids = [sold, ...waiting];
    const { json } = await ask<BulkOperationStatus>("POST", "/stet/operations", {
      ...{ verb: "cancel", ids, per_second: 1 },
    });
    await until(async () => {
      const { json: now } = await ask<BulkOperationStatus>("GET", `/stet/operations/${json.id}`);
      return now.tried > 0 ? now : undefined;
    });

    const stopped = await ask<BulkOperationStatus>("DELETE", `/stet/operations/${json.id}`);

    expect(stopped.status).toBe(200);
    const left = await ended(json.id);
    expect(left).toMatchObject({ state: "stopped", failed_show: `id:${sold}` });
    expect(left.tried).toBeLessThan(9);
    const again = { verb: "purge", failed_in: json.id, dry_run: true };
    const { json: next } = await ask<BulkOperationPreview>("POST", "/stet/operations", again);
    expect(next.examples.map(({ id, state }) => [id, state])).toEqual([[sold, "succeeded"]]);
  });

  test.each([
    [{ verb: "kill", show: "" }, "it is empty; for all that have not ended, say unfinished"],
    [{ verb: "kill" }, "Give one of 'show', 'ids' and 'failed_in'"],
    [{ verb: "kill", show: "color:red" }, 'No word begins with "color:"'],
    [{ verb: "kill", ids: ["inv_1"] }, "The request field 'ids' is invalid"],
    [{ verb: "eat", show: "failed" }, "Invalid request body"],
    [{ verb: "resume", show: "paused", deployment: "x" }, "'deployment' is invalid"],
  ])("is refused: %j", async (body, message) => {
    const refused = await ask<{ readonly message: string }>("POST", "/stet/operations", body);

    expect(refused.status).toBe(400);
    expect(refused.json.message).toContain(message);
  });
});

test("a debounce for a whole service names the handlers whose own groups it replaces", async () => {
  const words = ["services", "config", "patch", "Bank", "--debounce", "quiet=1s", "--dry-run"];

  const said = await outputOf(words, { env: { RESTATE_ADMIN_URL: node.admin } });

  expect(said).toMatch(/handler batch +batch max-wait=1h +debounce quiet=1s/);
});
