// Snapshots of partitions are of different moments: who waits in vain after a restore is found, and
// nobody else is.
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, expect, test } from "vitest";
import { keyedPartitionKey } from "#core/model/index";
import { ask, call, post, SnapshotLab, type TestNode } from "./snapshot-nodes.ts";
import { serveWaiting } from "./waiting-services.ts";

const LOOK_MS = 50;

const lab = SnapshotLab.use();
/** Partitions of those who call, and of those who are called. */
const CALLERS = 0;
const CALLEES = 1;
const EARLY_CALLERS = 2;
let services: Awaited<ReturnType<typeof serveWaiting>>;

interface Listed {
  readonly id: string;
  readonly state: string;
}

interface Restored {
  readonly snapshots: { readonly oldest: object; readonly newest: object };
  readonly lostWaits: {
    readonly count: number;
    readonly invocations: string[];
    readonly part: number;
  };
}

beforeAll(async () => {
  services = await serveWaiting();
});

afterAll(() => services.close());

/** A key of its own in a partition. */
function keyIn(node: TestNode, partitionId: number, name: string): string {
  for (let i = 0; ; i++) {
    const key = `${name}-${i}`;
    if (node.partitions.partitionOfKey(keyedPartitionKey(key)) === partitionId) return key;
  }
}

async function send(node: TestNode, path: string, body?: unknown): Promise<string> {
  const { invocationId } = (await call(node, `${path}/send`, body)) as { invocationId: string };
  return invocationId;
}

async function awakeableOf(node: TestNode, key: string): Promise<string> {
  for (;;) {
    const id = await call(node, `Callee/${key}/awakeable`);
    if (typeof id === "string") return id;
  }
}

async function list(node: TestNode, show: string): Promise<readonly Listed[]> {
  for (;;) {
    const query = new URLSearchParams({ show, sort: "oldest" });
    const response = await fetch(`${node.addresses.admin}stet/invocations?${query}`);
    expect(response.status).toBe(200);
    const { indexing, invocations } = (await response.json()) as {
      readonly indexing: object | null;
      readonly invocations: readonly Listed[];
    };
    if (indexing === null) return invocations;
    await sleep(LOOK_MS);
  }
}

async function isState(node: TestNode, id: string, state: string): Promise<void> {
  await expect.poll(async () => (await list(node, `id:${id}`))[0]?.state).toBe(state);
}

function resolve(node: TestNode, awakeable: string): Promise<Response> {
  return post(`${node.addresses.ingress}restate/awakeables/${awakeable}/resolve`, "done");
}

/** Until the partition holds all its messages for delivered. */
async function allDelivered(node: TestNode, partitionId: number): Promise<void> {
  for (let count = 1; count > 0;) {
    await node.partitions.flush();
    count = 0;
    for await (const _ of node.partitions.tables(partitionId).outbox()) count++;
  }
}

test("who waits in vain is found before and after the release, and can be cancelled", async () => {
  const first = await lab.start("n1", lab.directory());
  await post(`${first.addresses.admin}deployments`, { uri: services.url });
  const save = async (partitionIds: readonly number[]): Promise<void> => {
    for (const partitionId of partitionIds) await allDelivered(first, partitionId);
    await ask(first, "snapshots.create", { partitionIds });
  };
  const begin = async (name: string, partitionId = CALLERS) => {
    const key = keyIn(first, CALLEES, name);
    const id = await send(first, `Caller/${keyIn(first, partitionId, name)}/call`, key);
    const awakeable = await awakeableOf(first, key);
    await isState(first, id, "waiting");
    return { id, awakeable };
  };
  const known = await begin("known");
  const shared = keyIn(first, CALLEES, "shared");
  const attachedTo = await send(first, `Callee/${shared}/work`);
  await awakeableOf(first, shared);
  // Who waits is in the first snapshot, and the callee has ended in the second one.
  const answered = await begin("answered", EARLY_CALLERS);
  await save([EARLY_CALLERS]);
  await resolve(first, answered.awakeable);
  await isState(first, answered.id, "succeeded");
  await save([CALLEES, 3]);
  // Of who calls and attaches now, the callees know nothing in their snapshot.
  const called = await begin("called");
  const attach = `Caller/${keyIn(first, CALLERS, "attached")}/attach`;
  const attached = await send(first, attach, attachedTo);
  await isState(first, attached, "waiting");
  await save([CALLERS]);
  await lab.stop(first);

  const paused = { ...lab.directory(), WORKER__SNAPSHOTS__RESTORE: "paused" };
  const second = await lab.start("n2", paused);

  const lost = [answered.id, called.id, attached];
  const idsOf = async (show: string) => (await list(second, show)).map(({ id }) => id);
  expect(await idsOf("waits:lost")).toEqual(lost);
  await ask(second, "cluster.release");
  await resolve(second, known.awakeable);
  await isState(second, known.id, "succeeded");
  expect(await idsOf("waits:lost service:Caller")).toEqual(lost);
  expect(await idsOf("unfinished service:Caller -waits:lost")).toEqual([]);
  const { snapshots, lostWaits } = await ask<Restored>(second, "cluster.restored");
  expect(snapshots).toMatchObject({ oldest: { partitionId: 2 }, newest: { partitionId: 0 } });
  expect({ ...lostWaits, invocations: lostWaits.invocations.toSorted() }).toEqual({
    count: 3,
    invocations: lost.toSorted(),
    part: 1,
  });

  const operation = { verb: "cancel", show: "waits:lost" };
  expect((await post(`${second.addresses.admin}stet/operations`, operation)).status).toBe(202);
  for (const id of lost) await isState(second, id, "cancelled");
  expect(await idsOf("waits:lost")).toEqual([]);

  // The new invocation calls again, and this time the call arrives.
  const restart = `${second.addresses.admin}invocations/${called.id}/restart-as-new`;
  const restarted = await fetch(restart, { method: "PATCH" });
  const { new_invocation_id: id } = (await restarted.json()) as { new_invocation_id: string };
  await resolve(second, await awakeableOf(second, keyIn(second, CALLEES, "called")));
  await isState(second, id, "succeeded");
});
