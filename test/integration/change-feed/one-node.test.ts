// The change feed of one node that encrypts and may ask for tokens. Needs the built server.

import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import type { AuditPage } from "#core/api-types/audit";
import { NodeProcess } from "#fixtures/node-process";
import { FakeS3, S3_BUCKET, S3_KEY, S3_REGION, S3_SECRET } from "#fixtures/s3-server";
import { filesWith } from "../encryption/encrypted.ts";
import {
  deploy,
  followOverGrpc,
  linesOf,
  readAll,
  readParquet,
  send,
  stet,
} from "./feed-clients.ts";

/** Bounds for hangs, not for speed. */
vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });
const PATIENCE = { timeout: 50_000, interval: 100 };
const FEED = "/stet/change-feed";

const folder = mkdtempSync(join(tmpdir(), "change-feed-"));
let node: NodeProcess;
let s3: FakeS3;
let undeploy: () => void;

function startNode(more: object = {}): Promise<NodeProcess> {
  return NodeProcess.start({
    folder: join(folder, "node"),
    settings: {
      ...more,
      DEFAULT_NUM_PARTITIONS: "2",
      ENCRYPTION__MASTER_KEY_FILE: join(folder, "master.key"),
      EXPERIMENTAL_ENABLE_VQUEUES: "true",
      EXPERIMENTAL_ENABLE_SCOPED_VIRTUAL_OBJECTS: "true",
      WORKER__SNAPSHOTS__AWS_ENDPOINT_URL: s3.endpoint,
      WORKER__SNAPSHOTS__AWS_ALLOW_HTTP: "true",
      WORKER__SNAPSHOTS__AWS_REGION: S3_REGION,
      WORKER__SNAPSHOTS__AWS_ACCESS_KEY_ID: S3_KEY,
      WORKER__SNAPSHOTS__AWS_SECRET_ACCESS_KEY: S3_SECRET,
    },
  });
}

beforeAll(async () => {
  s3 = await FakeS3.start();
  writeFileSync(join(folder, "master.key"), randomBytes(32).toString("hex"));
  node = await startNode();
  undeploy = await deploy(node);
  await vi.waitUntil(
    async () => (await stet(node, "keys", "list")).out.includes("is encrypted, under"),
    PATIENCE,
  );
});

afterAll(async () => {
  await node?.dispose();
  undeploy?.();
  await s3?.close();
  rmSync(folder, { recursive: true, force: true });
});

const call = async (path: string, input?: string) =>
  (await send(`${node.ingress}/${path}`, input)).text();
const patch = (body: object) => send(`${node.admin}${FEED}`, body, { method: "PATCH" });
const status = async () =>
  (await (await fetch(`${node.admin}${FEED}`)).json()) as {
    cursor: string;
    changes: number;
    export: { waiting: number; lost: number };
  };
const metrics = async () => (await fetch(`${node.node}/metrics`)).text();

test("while the feed is off, readers are told how to turn it on", async () => {
  const { exitCode, err } = await stet(node, "change-feed", "follow");

  expect(exitCode).not.toBe(0);
  expect(err).toContain('Turn it on with "stet change-feed enable"');
});

test.each([
  [{ services: [] }],
  [{ retention: "10ms" }],
  [{ kafka: { cluster: "unknown", topic: "changes" } }],
  [{ export: { destination: "/tmp/changes" } }],
  [{ export: { destination: "file:///tmp/changes", at: "25:00" } }],
  [{ retension: "1d" }],
  [{ export: { destination: `file://${folder}/master.key/changes` } }],
])("%j is refused, and the feed stays off", async (body) => {
  expect((await patch(body)).ok).toBe(false);
  expect(await status()).toEqual({ enabled: false });
});

test("it has every kind of change of a key, in order", async () => {
  await call("Shelf/before/add", "a");
  await patch({});
  await call("Shelf/k/add", "a");
  await call("Shelf/k/drop", "a");
  await call("Shelf/k/empty");
  await call("Shelf/k/fail");
  const state = {
    object_key: "k",
    new_state: { raw: [255, 0], big: [...Buffer.from("12345678901234567890")] },
  };
  await send(`${node.admin}/services/Shelf/state`, state);
  const { invocationId } = JSON.parse(await call("Order/k/run/send"));
  await (await fetch(`${node.ingress}/restate/invocation/${invocationId}/attach`)).text();
  await send(`${node.admin}/invocations/${invocationId}/purge`, undefined, { method: "PATCH" });

  const file = join(folder, "cursor");
  const words = ["change-feed", "follow", "--from", "oldest", "--once", "--cursor-file", file];
  const { out } = await stet(node, ...words);

  expect(linesOf(out)).toMatchObject([
    { type: "set", service: "Shelf", key: "k", name: "a", value: 1, cause: "handler" },
    { type: "completed", handler: "add", value: 1 },
    { type: "clear", name: "a" },
    { type: "completed", handler: "drop", value_base64: "" },
    { type: "clear-all", cause: "handler" },
    { type: "completed", handler: "empty" },
    { type: "completed", failure: { code: 409, message: "sold out" } },
    { type: "clear-all", cause: "operator" },
    { type: "set", cause: "operator" },
    { type: "set", cause: "operator" },
    { type: "set", service: "Order", name: "step", value: "paid", invocation_id: invocationId },
    { type: "completed", service: "Order" },
    { type: "clear-all", service: "Order", cause: "purge" },
  ]);
  expect(out).toContain('"value":12345678901234567890');
  expect(out).toContain('"value_base64":"/wA="');
  expect(await stet(node, ...words)).toEqual({ exitCode: 0, out: "", err: "" });
});

test("an empty cursor file begins now with a warning, and the next run continues", async () => {
  const file = join(folder, "new-cursor");
  writeFileSync(file, "");
  const words = ["change-feed", "follow", "--from", "now", "--once", "--cursor-file", file];

  const first = await stet(node, ...words);
  await call("Shelf/later/add", "a");
  const second = await stet(node, ...words);

  expect(first).toEqual({ exitCode: 0, out: "", err: expect.stringContaining("is empty") });
  expect(second.err).toBe("");
  expect(linesOf(second.out)).toMatchObject([{ type: "set", key: "later" }, { type: "completed" }]);
});

test("values are encrypted on the disk, and a destroyed scope shows nothing", async () => {
  const secret = randomBytes(12).toString("hex");
  const { cursor } = await status();
  for (const scope of ["acme", "other"])
    await call(`restate/scope/${scope}/call/Shelf/k/put`, secret);
  const sets = async () =>
    (await readAll(node, cursor)).changes.filter(({ type }) => type === "set");
  expect((await sets()).map(({ value }) => value)).toEqual([secret, secret]);

  await stet(node, "keys", "destroy", "acme", "--yes", "--receipt", join(folder, "receipt"));

  expect((await readAll(node, cursor)).changes.map(({ scope }) => scope)).toEqual([
    "other",
    "other",
  ]);
  expect(filesWith(node.dataFolder, secret)).toEqual([]);
});

test("the export to S3 runs by itself, and reports changes that it lost", async () => {
  const { changes } = await readAll(node);
  const destination = `s3://${S3_BUCKET}/changes`;
  await patch({ export: { destination }, retention: "1h" });
  const { out } = await stet(node, "change-feed", "export");
  expect(out).toContain(`Exported ${changes.length} changes`);
  expect(await (await fetch(`${node.node}/metrics`)).text()).toMatch(
    new RegExp(`^stet_change_feed_delivered_total\\{.*"export".*\\} ${changes.length}$`, "m"),
  );

  // With half of the retention used, it does not wait for the night.
  await patch({ retention: "6s" });
  await call("Shelf/late/add", "a");
  await vi.waitUntil(async () => (await status()).export.waiting === 0, PATIENCE);
  for (const key of s3.keys().filter((name) => name.endsWith(".parquet"))) {
    mkdirSync(dirname(join(folder, key)), { recursive: true });
    writeFileSync(join(folder, key), s3.objects.get(key)?.bytes ?? "");
  }
  const rows = await readParquet(join(folder, "changes"));
  expect(rows.length).toBe(changes.length + 2);
  expect(rows).toContainEqual(
    expect.objectContaining({ key: "late", name: "a", value: "1", time: expect.any(Date) }),
  );
  await expect
    .poll(metrics)
    .toMatch(new RegExp(`change_feed_delivered_total.*"export".* ${rows.length}\n`));

  await patch({ export: null, retention: "1s" });
  await call("Shelf/lost/add", "a");
  await vi.waitUntil(async () => (await status()).changes === 0, PATIENCE);
  await patch({ export: { destination }, retention: "1h" });
  expect((await stet(node, "change-feed", "export")).err).toContain("retention has removed");
  expect((await status()).export).toMatchObject({ waiting: 0, lost: 2 });
  expect((await stet(node, "change-feed", "skip-lost", "--yes")).out).toBe("Skipped 2 changes\n");
  expect((await stet(node, "change-feed", "export")).exitCode).toBe(0);
});

test("a cursor that cannot go on without a gap is refused", async () => {
  const { cursor: old } = await status();
  await call("Shelf/k/add", "a");
  await patch({ export: null, retention: "1s" });
  await vi.waitUntil(async () => (await status()).changes === 0, PATIENCE);
  await expect(readAll(node, old)).rejects.toThrow("CURSOR_EXPIRED");
  await expect(readAll(node, old.slice(0, -2))).rejects.toThrow("INVALID_ARGUMENT");

  const { cursor } = await status();
  const stream = await fetch(`${node.admin}${FEED}/events`, {
    headers: { "last-event-id": cursor },
  });
  await stet(node, "change-feed", "disable", "--yes");
  expect(await stream.text()).toContain('event: failure\ndata: {"code":"CHANGE_FEED_OFF"');
  await patch({ services: ["Shelf"] });
  await expect(readAll(node, cursor)).rejects.toThrow("CURSOR_FOREIGN");
});

test("after a return to a backup, only cursors from before the backup go on", async () => {
  const restart = async (meanwhile: () => void): Promise<void> => {
    await node.end();
    meanwhile();
    node.spawn();
    await node.whenReady();
  };
  const backup = join(folder, "backup");
  const { cursor: before } = await status();
  await restart(() => cpSync(node.dataFolder, backup, { recursive: true }));
  await call("Shelf/k/add", "undone");
  const { cursor: undone } = await status();
  await restart(() => {
    rmSync(node.dataFolder, { recursive: true });
    cpSync(backup, node.dataFolder, { recursive: true });
  });

  await expect(readAll(node, undone)).rejects.toThrow("CURSOR_FOREIGN");
  for (const name of ["new", "newer"]) {
    await call("Shelf/k/add", name);
    await expect(readAll(node, undone)).rejects.toThrow("CURSOR_FOREIGN");
  }
  await call("Order/unrecorded/run");
  const { changes } = await readAll(node, before);
  expect(changes.map(({ name, type }) => name ?? type)).toEqual([
    "new",
    "completed",
    "newer",
    "completed",
  ]);
});

test("readers need a role that sees state, and get only what their token's limits allow", async () => {
  const { cursor } = await status();
  for (const key of ["theirs", "mine"]) await call(`Shelf/${key}/put`, "too long");
  const first = async (token: string) => {
    for await (const { change } of followOverGrpc(node, { cursor, maxValueBytes: 5 }, token)) {
      if (change) return change;
    }
    return undefined;
  };
  await expect(first("")).rejects.toThrow(/PERMISSION_DENIED.*--open-ingress/);

  await node.end();
  node = await startNode({ INGRESS__REQUIRE_TOKEN: "true" });

  let admin = "";
  const create = async (name: string, role: string, limits?: object): Promise<string> => {
    const body = { name, roles: [role], limits };
    const answer = await send(`${node.admin}/stet/access/tokens`, body, { token: admin });
    return ((await answer.json()) as { token: string }).token;
  };
  admin = await create("admin", "admin");
  const limited = await create("limited", "operator", { keys: ["mine"] });

  expect((await readAll(node, cursor, limited)).changes.map(({ key }) => key)).toEqual([
    "mine",
    "mine",
  ]);
  expect(await first(limited)).toMatchObject({ type: "SET", key: "mine", omittedBytes: 10 });
  await expect(readAll(node, cursor, await create("reader", "reader"))).rejects.toThrow(
    "ROLE_INSUFFICIENT",
  );
  await expect(first(await create("caller", "caller"))).rejects.toThrow("PERMISSION_DENIED");
  const changed = await send(
    `${node.admin}${FEED}`,
    {},
    { method: "PATCH", token: await create("operator", "operator") },
  );
  expect(changed.status).toBe(403);

  const destination = `file://${folder}/audited`;
  await send(
    `${node.admin}${FEED}`,
    { export: { destination } },
    { method: "PATCH", token: admin },
  );
  await send(`${node.admin}${FEED}/export`, undefined, { token: admin });
  const asAdmin = { method: "GET", token: admin };
  const log = await send(`${node.admin}/stet/audit?limit=1000`, undefined, asAdmin);
  const { entries } = (await log.json()) as AuditPage;
  // Calls are not in this log, but readers of the feed are.
  expect(
    entries.find(({ operation, result }) => operation === "follow_changes" && result === "done"),
  ).toMatchObject({
    identity: "limited",
    details: { from: "cursor", services: "*" },
  });
  expect(entries.find(({ operation }) => operation === "export_change_feed")?.details).toEqual({
    to: destination,
  });
});
