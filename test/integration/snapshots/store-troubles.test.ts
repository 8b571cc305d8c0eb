// Stores that cannot keep snapshots, or not all of them: nodes serve, and say what is wrong.
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import type { Condition } from "#base/conditions";
import { openOperatorTransport } from "#cli/operator/operator-calls";
import { findFreePorts } from "#fixtures/free-ports";
import { ask, call, post, SnapshotLab, type TestNode, totals } from "./snapshot-nodes.ts";

const lab = SnapshotLab.use();
const OFTEN = { WORKER__SNAPSHOTS__SNAPSHOT_INTERVAL_NUM_RECORDS: "1" };
/** Between two looks at something that happens by itself. */
const POLL_MS = 50;

async function whenSaid(node: TestNode, code: Condition["code"]): Promise<readonly Condition[]> {
  for (;;) {
    const found = node.conditions.list().filter((condition) => condition.code === code);
    if (found.length > 0) return found;
    await sleep(POLL_MS);
  }
}

async function whenNothingIsSaid(node: TestNode): Promise<void> {
  while (node.conditions.list().length > 0) await sleep(POLL_MS);
}

test("a store that overwrites in spite of conditions gets nothing, and the node serves", async () => {
  lab.server.ignoredConditions.add("if-match").add("if-none-match");
  const node = await lab.start("n1", { ...lab.s3(), ...OFTEN });
  await lab.work(node);

  const [condition] = await whenSaid(node, "SNAPSHOT_FAILED");

  expect(condition?.message).toContain("ignores If-None-Match and If-Match");
  await expect(ask(node, "snapshots.create")).rejects.toThrow("ignores If-None-Match");
  expect(await call(node, "Tally/a/add", 0)).toBe(1);
  expect(lab.server.keys()).toEqual([]);
});

test("a bucket that takes no more is said, and forgotten when it does again", async () => {
  const retries = { WORKER__SNAPSHOTS__OBJECT_STORE_RETRY_POLICY__MAX_ATTEMPTS: "1" };
  const node = await lab.start("n1", { ...lab.s3(), ...OFTEN, ...retries });
  await lab.work(node);
  await ask(node, "snapshots.create");
  lab.server.readOnlyPrefixes.push("");
  await call(node, "Tally/a/add", 41);

  const [condition] = await whenSaid(node, "SNAPSHOT_FAILED");

  expect(condition?.message).toContain("403 AccessDenied");
  lab.server.readOnlyPrefixes.pop();
  await whenNothingIsSaid(node);
});

test("a node whose clock is an hour off exports all the same", async () => {
  lab.server.aheadMs = 3_600_000;
  const node = await lab.start("n1", lab.s3());
  await lab.work(node);

  await ask(node, "snapshots.create");

  expect(lab.server.keys().filter((key) => key.endsWith("/latest.json"))).toHaveLength(4);
});

test("a restore of the newest moment needs the keys of the bucket only in [backup]", async () => {
  const inBackup = Object.entries(lab.s3()).map(([key, value]) => {
    return [key.replace("WORKER__SNAPSHOTS", "BACKUP"), value];
  });
  const variables: Record<string, string> = Object.fromEntries(inBackup);
  const original = await lab.start("n1", variables);
  while ((await ask<{ count: number }>(original, "backups.status")).count === 0) {
    await sleep(POLL_MS);
  }
  await lab.stop(original);

  const restored = await lab.start("n2", {
    ...variables,
    WORKER__SNAPSHOTS__RESTORE: "paused",
    WORKER__SNAPSHOTS__RESTORE_FROM: variables["BACKUP__DESTINATION"] ?? "",
  });

  expect(await ask(restored, "cluster.status")).toHaveProperty("restoredFrom.name");
});

test("snapshots are refused for another number of partitions, and restored for their own", async () => {
  const original = await lab.start("n1", lab.directory());
  await lab.work(original);
  await ask(original, "snapshots.create");
  await lab.stop(original);
  const restore = (count: string) =>
    lab.start("n2", {
      ...lab.directory(),
      WORKER__SNAPSHOTS__RESTORE: "new-cluster",
      WORKER__SNAPSHOTS__RESTORE_PARTITIONS: count,
    });

  await expect(restore("7")).rejects.toThrow("Snapshots of 4 partitions cannot become 7");

  expect(await call(await restore("4"), "Tally/a/add", 0)).toBe(1);
});

test("a restored cluster gets the copies that were asked for, paused or not", async () => {
  const original = await lab.start("n1", lab.directory());
  await lab.work(original);
  await ask(original, "snapshots.create");
  await lab.stop(original);
  const [port = 0] = await findFreePorts(1);
  const address = `127.0.0.1:${port}`;
  const starting = lab.start("n2", {
    ...lab.directory(),
    WORKER__SNAPSHOTS__RESTORE: "paused",
    AUTO_PROVISION: "false",
    BIND_PORT: `${port}`,
  });

  await expect(provision(address, { partitionCount: 7 })).rejects.toThrow(
    "The restored data has 4 partitions, which cannot become 7",
  );
  const { settings } = await provision(address, { nodeCopies: 2 });

  expect(settings).toMatchObject({ partitionCount: 4, nodeCopies: 2 });
  const first = await starting;
  const seeds = { METADATA_CLIENT__ADDRESSES: `["http://${address}"]`, AUTO_PROVISION: "false" };
  const others: TestNode[] = [];
  for (const name of ["n3", "n4"]) {
    others.push(await lab.start(name, { ...lab.directory(), ...seeds }));
  }
  for (;;) {
    const list = await ask<{ partitions: { replicas: object[] }[] }>(first, "partitions.list");
    if (list.partitions.every(({ replicas }) => replicas.length === 3)) break;
    await sleep(POLL_MS);
  }
  // Whoever leads by now, and whichever node is asked.
  await ask(first, "partitions.balance");
  for (const node of [first, ...others]) {
    const refused = await post(`${node.addresses.ingress}Tally/a/add`, 0);
    expect(await refused.text()).toContain("CLUSTER_PAUSED");
  }
  await ask(others[0] as TestNode, "cluster.release");
  for (const node of [first, ...others]) await whenNothingIsSaid(node);
  expect(await totals(others[1] as TestNode)).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
});

/** Asks a node that waits for a cluster, once it listens, to create one. */
async function provision(address: string, request: object): Promise<{ readonly settings: object }> {
  const calls = openOperatorTransport({ connectTimeoutMs: 5_000 });
  const payload = new TextEncoder().encode(JSON.stringify(request));
  try {
    for (;;) {
      try {
        const target = { address, service: "cluster.provision" };
        const reply = await calls.callAddress(target, payload, { timeoutMs: 60_000 });
        return JSON.parse(new TextDecoder().decode(reply));
      } catch (error) {
        const { code } = error as { readonly code?: string };
        if (code !== "NODE_UNREACHABLE" && code !== "SERVICE_UNKNOWN") throw error;
        await sleep(POLL_MS);
      }
    }
  } finally {
    await calls.close();
  }
}

test("a bucket that may not be listed takes backups, drops old ones and gives them back", async () => {
  const { server } = lab;
  server.isListingForbidden = true;
  const original = await lab.start("n1", lab.s3());
  await lab.work(original);
  await ask(original, "snapshots.create");
  await call(original, "Tally/a/add", 41);
  const second = await ask<{ snapshots: unknown[] }>(original, "snapshots.create");

  expect(await ask(original, "snapshots.list")).toEqual(second);
  expect(server.keys().filter((key) => key.endsWith("/metadata.json"))).toHaveLength(4);
  expect(server.keys().filter((key) => key.includes("probe"))).toEqual([]);
  await lab.stop(original);

  const restored = await lab.start("n2", {
    ...lab.s3(),
    WORKER__SNAPSHOTS__RESTORE: "new-cluster",
  });
  expect(await call(restored, "Tally/a/add", 0)).toBe(42);
  expect((await ask<typeof second>(restored, "snapshots.create")).snapshots).toHaveLength(4);
});
