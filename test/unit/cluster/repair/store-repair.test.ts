// Method: the steps of `cluster/repair/README.md` on one node, in virtual time.
import { beforeEach, describe, expect, test, vi } from "vitest";
import { sleep } from "#async/sleep";
import { encodeJson } from "#base/json-bytes";
import type { KeyValueEngine } from "#engine";
import type { EngineFactory } from "../../../../cluster/cluster-options.ts";
import type { RepairRecord } from "../../../../cluster/repair/repair-record.ts";
import { StoreRepair } from "../../../../cluster/repair/store-repair.ts";
import { stub } from "../../stub.ts";
import { countLeftTimers } from "../fakes.ts";
import { DAMAGE, DAY_MS, type DamagedNode, damagedNode, TRIO } from "./damaged-node.ts";

const OTHER = new Error("Not an error of the store");
const HOUR_MS = 3_600_000;
const lostOf = (...groups: number[]) => groups.map((group) => ({ group, replicaId: 1 }));
let node: DamagedNode;

beforeEach(async () => {
  node = await damagedNode();
});

/** Opens the store after an earlier process has left `record`. */
async function open(record?: Partial<RepairRecord>, opens: EngineFactory = node.open) {
  if (record !== undefined) node.file.update(record);
  const repair = new StoreRepair(node.options, node.directory);
  const factory = vi.fn<EngineFactory>(opens);
  const connect = async () => node.transport;
  const engine = await node.world.settle(
    repair.openEngine(factory, () => 7, connect),
    HOUR_MS,
  );
  repair.answerPeers(node.transport);
  const handOver = vi.fn(async () => undefined);
  const replicas = [1, 5].map((nodeId) => ({ nodeId, replicaId: nodeId }));
  const placement = { partitions: [{ partitionId: 1, replicas }] };
  const attach = () => repair.attach({ ...node, handOver, documents: stub({ placement }) });
  const damage = (error = DAMAGE) => factory.mock.lastCall?.[1].onDamage(error);
  return { repair, engine, handOver, attach, damage };
}

/** Returns a factory that cannot open the node's first store while `isBroken`. */
function failingWith(error: Error, isBroken = () => true): EngineFactory {
  return async (path) => {
    const store = await node.open(path);
    if (store === node.engine && isBroken()) throw error;
    return store;
  };
}

/** Lets the peers report a replica of these partitions, and read each image that is asked for. */
function letPeersHold(...partitionIds: number[]): void {
  node.peers.answer.mockImplementation(async (nodeId) => ({
    nodeId,
    replicas: partitionIds.map((partitionId) => ({ partitionId, replicaId: 10 * nodeId })),
  }));
}

/** Returns the folder that gets an engine's flushes. */
async function folderOf(engine: KeyValueEngine) {
  for (const { events } of node.folders.values()) events.length = 0;
  await engine.flush();
  return [...node.folders].find(([, { events }]) => events.length > 0)?.[0];
}

async function start(record?: Partial<RepairRecord>) {
  const opened = await open(record);
  opened.attach();
  return opened;
}

async function startDamaged() {
  const started = await start();
  started.damage();
  return started;
}

const prepareRestart = (error: Error) => node.repair.onDamaged.mock.lastCall?.[0](error);
const precedes = (from: number) => node.peers.ask("cluster.repair-precedes", { nodeId: 5 }, from);

async function phase(): Promise<string> {
  if (await precedes(4)) return "repairing";
  return (await precedes(6)) ? "due" : "idle";
}

async function restartsWithin(ms: number): Promise<boolean> {
  await node.world.runFor(ms);
  return node.onFatal.mock.calls.length > 0;
}

describe.each([
  ["While lock file: db/LOCK: Resource temporarily unavailable", "DATA_DIRECTORY_LOCKED"],
  ["lock hold by current process", "DATA_DIRECTORY_LOCKED"],
  ["db/CURRENT: Permission denied", "EIO"],
  ["db/LOCK: Operation not permitted", "EIO"],
  ["db/LOG: Read-only file system", "EIO"],
])("a store that says %j is refused as %s", (text, code) => {
  const error = Object.assign(new Error(text), { code: "EIO" });

  test("and stays as it is", async () => {
    letPeersHold(0, 1);

    await expect(open(undefined, failingWith(error))).rejects.toMatchObject({ code });
    expect([...node.folders.keys()]).toEqual(["db"]);
    expect(node.directory.writeText).not.toHaveBeenCalled();
  });

  test("also while the node waits for its peers", async () => {
    node.peers.down = [2, 3];
    const endMs = node.world.nowMs + 60_000;
    const opens: EngineFactory = (...given) =>
      failingWith(node.world.nowMs < endMs ? DAMAGE : error)(...given);

    await expect(open(undefined, opens)).rejects.toMatchObject({ code });
  });
});

test("a node that nobody dials says so, and dials the members that a seed lists", async () => {
  letPeersHold(0, 1);
  node.peers.down = [2, 3];
  const nodes = ["old:1", "b:1", ""].map((address, at) => ({ nodeId: at + 1, address }));
  let meanwhile: unknown;
  const setPeer = vi.fn(() => {
    meanwhile = node.reported["STORE_DAMAGED"];
    node.peers.down = [3];
  });
  const callAddress = async ({ address }: { address: string }) =>
    address === "up:1" ? encodeJson({ nodes }) : Promise.reject(OTHER);
  Object.assign(node.transport, { setPeer, callAddress });
  Object.assign(node.options, { seedAddresses: ["down:1", "up:1"], createTransport: vi.fn() });

  await open(undefined, failingWith(DAMAGE));

  expect(meanwhile).toEqual([{ detail: expect.stringContaining("metadata-client.addresses") }]);
  expect(setPeer.mock.calls).toEqual([[2, { address: "b:1", generation: 0 }]]);
  expect(node.stored().lost).toEqual(lostOf(0, 1, 2));
});

test("a node keeps its turn while its steps end, and says what it waits for", async () => {
  const steps = Promise.withResolvers<void>();
  node.repair.finishSteps.mockReturnValue(steps.promise);
  await startDamaged();

  expect([await restartsWithin(60_000), await phase()]).toEqual([false, "repairing"]);
  expect(JSON.stringify(node.reported["STORE_DAMAGED"])).toContain("waits for running steps");
  steps.resolve();

  expect(await restartsWithin(1)).toBe(true);
});

test("a node that is stopped while its steps end does not restart", async () => {
  const steps = Promise.withResolvers<void>();
  node.repair.finishSteps.mockReturnValue(steps.promise);
  const { repair } = await startDamaged();
  await node.world.runFor(60_000);

  await repair.close();
  steps.resolve();

  expect(await restartsWithin(1)).toBe(false);
});

describe("a start", () => {
  test("on a sound store writes nothing, and has no timer", async () => {
    Object.assign(node.options, { isStarting: () => true });
    await node.open("db.new");
    const { repair, engine } = await start();

    expect(node.folders.get(`${await folderOf(engine)}`)).toBe(node.engine);
    expect([repair.isDamaged, await phase(), [...node.folders.keys()]]).toEqual([
      false,
      "idle",
      ["db"],
    ]);
    expect(repair.explain(DAMAGE)).toBe(DAMAGE);
    expect(await countLeftTimers(node.world)).toBe(0);
    expect(node.directory.writeText).not.toHaveBeenCalled();
    expect(node.onFatal).not.toHaveBeenCalled();
  });

  test("without the means to repair ignores damage", async () => {
    Object.assign(node.options, { repair: undefined });

    expect((await startDamaged()).repair.isDamaged).toBe(false);
  });

  test("replaces a damaged store, and other nodes wait until it is over", async () => {
    let isStarting = true;
    Object.assign(node.options, { isStarting: () => isStarting });
    const { repair, engine, attach } = await open({ damage: "bad block", mayLose: [1] });

    expect(node.folders.get("db")).not.toBe(node.engine);
    expect(await folderOf(engine)).toBe("db");
    expect(node.stored()).toMatchObject({ damage: null, mayLose: [], isSwapping: false, lost: [] });
    expect(node.reported).toEqual({
      STORE_REBUILDING: [{ detail: "copying what is readable (bad block)" }],
    });
    expect(await phase()).toBe("repairing");
    attach();
    isStarting = false;
    expect([await phase(), repair.isDamaged]).toEqual(["idle", false]);
    expect(node.reported).toEqual({ STORE_REPAIRED: [expect.anything()] });
  });

  test.each([
    ["open", () => open(undefined, failingWith(DAMAGE)), [0, 1, 2]],
    ["run on", () => open({ damage: "bad block", mayLose: "all" }), [2]],
  ])("keeps a store that it cannot %s until a peer has read each group", async (_, run, lost) => {
    node.engine.unreadable = [1];
    letPeersHold(0);
    let meanwhile: unknown;
    node.world.after(600_000, () => {
      meanwhile = [node.reported["STORE_DAMAGED"], ...node.folders.keys()];
      letPeersHold(0, 1);
    });

    await run();

    const detail = "no other node can send partition 1 yet (bad block)";
    expect(meanwhile).toEqual([[{ detail }], "db"]);
    const trial = { group: 2, replicaId: 20, indexMin: 1, isTrial: true };
    expect(node.peers.answer).toHaveBeenLastCalledWith(2, trial);
    expect(node.reported).toEqual({ STORE_REBUILDING: [expect.anything()] });
    expect(node.stored()).toMatchObject({
      lost: lostOf(...lost),
      replacements: [{ cause: "bad block" }],
    });
  });

  test("goes on with a store that opens while it waits for its peers", async () => {
    node.peers.down = [2, 3];
    const endMs = node.world.nowMs + 60_000;

    const { repair } = await open(
      undefined,
      failingWith(DAMAGE, () => node.world.nowMs < endMs),
    );

    expect([repair.isDamaged, node.reported, ...node.folders.keys()]).toEqual([false, {}, "db"]);
  });

  test("closes the store if it is stopped while it waits for its peers", async () => {
    const stop = new AbortController();
    Object.assign(node.options, { signal: stop.signal });
    node.peers.down = [2, 3];
    node.engine.unreadable = [1];
    node.world.after(5_000, () => stop.abort(OTHER));

    await expect(open({ damage: "bad block", mayLose: "all" })).rejects.toBe(OTHER);
    expect(node.engine.events.at(-1)).toBe("close");
  });

  test.each([
    [new Error("No space left on device"), true],
    [DAMAGE, false],
  ])("fails with %s if its being provisioned is %s", async (error, isProvisioned) => {
    Object.assign(node.directory.identity, { isProvisioned });

    await expect(open(undefined, failingWith(error))).rejects.toBe(error);
  });

  test("blames no file if an empty store does not open either", async () => {
    await expect(open(undefined, () => Promise.reject(OTHER))).rejects.toBe(OTHER);
    expect(node.directory.writeText).not.toHaveBeenCalled();
  });

  test("says why it can neither open nor replace the store", async () => {
    node.space.freeBytes = 0;

    await expect(open(undefined, failingWith(DAMAGE))).rejects.toThrow(
      /"db" has failed \(bad block\), and was left as it is.*needs 5 MB more free space/,
    );
  });

  test.each([
    [[], null],
    [[1], "bad block"],
  ])("without space, and with %j unreadable, keeps the damage %s", async (unreadable, damage) => {
    node.space.freeBytes = 0;
    node.engine.unreadable = unreadable;

    const { repair } = await open({ damage: "bad block" });

    expect([node.stored().damage, repair.isDamaged]).toEqual([damage, damage !== null]);
  });

  test("keeps a store that was renamed back, until another node has read its group", async () => {
    node.engine.unreadable = [1];
    const replacements = [{ atMs: 5, cause: "bad block", folder: "db.damaged-5" }];
    const { engine, attach } = await open({ lost: lostOf(2), replacements });

    expect(node.folders.get(`${await folderOf(engine)}`)).toBe(node.engine);
    expect(node.reported).toEqual({
      STORE_DAMAGED: [{ detail: "no other node can send partition 1 yet (bad block)" }],
    });
    attach();
    expect(await restartsWithin(1_000)).toBe(true);
  });

  test("that fails on damage ends the node, and the next one asks the peers", async () => {
    node.engine.unreadable = [1];
    const { repair } = await open({ damage: "bad block" });

    expect([repair.explain(OTHER), repair.explain(DAMAGE)]).toEqual([OTHER, DAMAGE]);
    expect(node.onFatal.mock.calls).toEqual([[DAMAGE]]);
    expect([prepareRestart(OTHER), prepareRestart(DAMAGE)]).toEqual([false, true]);
    expect(node.directory.close).toHaveBeenCalledOnce();
    expect(node.stored().mayLose).toBe("all");
  });

  test("that fails again on a store that has to stay does not restart", async () => {
    node.space.freeBytes = 0;
    const { repair } = await open({ damage: "bad block", mayLose: "all" });

    expect(repair.explain(DAMAGE)).toMatchObject({ code: "STORE_CORRUPTED" });
    expect([prepareRestart(DAMAGE), await restartsWithin(0)]).toEqual([false, false]);
  });
});

describe("a node that meets damage", () => {
  test("records and reports the first error, even before its log is open", async () => {
    const { repair, damage } = await open();

    damage();
    damage(new Error("checksum mismatch"));

    expect([repair.isDamaged, await phase(), await restartsWithin(0)]).toEqual([
      true,
      "idle",
      false,
    ]);
    expect(node.stored()).toMatchObject({ damage: "bad block", mayLose: [] });
    expect(node.reported).toEqual({ STORE_DAMAGED: [{ detail: "bad block" }] });
  });

  test("hands over and restarts once, and may lose only what another node has read", async () => {
    node.engine.unreadable = [1];
    const { handOver } = await startDamaged();

    await node.world.runFor(5_000);

    expect(handOver).toHaveBeenCalledWith(1_000);
    expect(node.onFatal.mock.calls).toMatchObject([[{ code: "STORE_CORRUPTED" }]]);
    expect(node.peers.answer.mock.calls[0]).toMatchObject([5, { group: 2, isTrial: true }]);
    expect([prepareRestart(DAMAGE), node.stored().mayLose, await phase()]).toEqual([
      true,
      [2],
      "repairing",
    ]);
  });

  test.each<[string, string, () => unknown]>([
    ["a peer goes first", "due", () => node.peers.answer.mockResolvedValue(true)],
    ["a group needs it", "idle", () => Object.assign(node.peers, { down: [2] })],
    ["it lacks space", "idle", () => Object.assign(node.space, { freeBytes: 0 })],
    [
      "its check fails",
      "idle",
      () =>
        vi.spyOn(node.repair, "spaceOf").mockImplementation(() => {
          throw OTHER;
        }),
    ],
    [
      "it has no cluster",
      "due",
      () => Object.assign(node.directory.identity, { isProvisioned: false }),
    ],
  ])("does not restart while %s, and is %s", async (_, expected, arrange) => {
    arrange();
    await startDamaged();

    expect([await restartsWithin(5_000), await phase()]).toEqual([false, expected]);
  });

  test("does not restart if it shares no partition", async () => {
    node = await damagedNode({ ...TRIO, voters: [1] });
    await startDamaged();

    expect(await restartsWithin(5_000)).toBe(false);
  });

  test("does not restart if it cannot record the damage", async () => {
    vi.mocked(node.directory.writeText).mockImplementation(() => {
      throw OTHER;
    });
    await startDamaged();

    expect([await restartsWithin(5_000), prepareRestart(DAMAGE)]).toEqual([false, false]);
    expect(node.logged).toContain("Could not record that the store is damaged");
  });

  test.each(["it closes", "a peer dies"])("does not restart if %s while it asks", async (event) => {
    node.peers.answer.mockImplementation(() => sleep(node.world, 500).then(() => false));
    const { repair } = await startDamaged();
    await node.world.runUntil(() => node.peers.answer.mock.calls.length > 0, 2_000);

    if (event === "it closes") void repair.close();
    else node.peers.down = [2];

    expect(await restartsWithin(5_000)).toBe(false);
  });

  test("checks after a minute of starting, and ever more rarely while it lacks space", async () => {
    Object.assign(node.options, { isStarting: () => true });
    const [seconds, startMs] = [[] as number[], node.world.nowMs];
    node.repair.spaceOf = () => {
      const count = seconds.push((node.world.nowMs - startMs) / 1_000);
      return { usedBytes: count < 7 ? 1 : 0, freeBytes: 0 };
    };
    await startDamaged();

    await node.world.runFor(60_000);
    expect(node.reported).toEqual({
      STORE_DAMAGED: [{ detail: "its repair needs 1 MB more free space (bad block)" }],
    });
    await node.world.runFor(92_000);

    expect(seconds).toEqual([60, 62, 66, 74, 90, 120, 150, 151, 152]);
  });

  test("closes only after its check, whose outcome it ignores", async () => {
    node.engine.unreadable = [255];
    node.peers.answer.mockImplementation(() => sleep(node.world, 500).then(() => false));
    const { repair } = await startDamaged();
    await node.world.runFor(0);

    await node.world.settle(repair.close());

    expect(await countLeftTimers(node.world)).toBe(0);
    expect(node.reported).toEqual({ STORE_DAMAGED: [{ detail: "bad block" }] });
  });

  test.each([false, true])(
    "ends on an error of the repair, unless it closes: %s",
    async (closes) => {
      const { repair, handOver, damage } = await start();
      handOver.mockRejectedValue(OTHER);

      damage();
      if (closes) void repair.close();

      expect(await restartsWithin(0)).toBe(!closes);
    },
  );

  test.each([
    ["leader", true, [], [3]],
    ["leader", true, [3], [2]],
    ["leader", false, [], []],
    ["follower", true, [], []],
  ])(
    "has the best living voter succeed only a stopped leader (%#)",
    async (role, isStopped, down, to) => {
      const progress = [9, 5, 6, 8].map((match, at) => ({ id: at + 1, match }));
      Object.assign(node.replicas[1].state, { role, progress });
      node.replicas[1].isStopped = isStopped;
      node.peers.down = down;

      await startDamaged();

      expect(node.sent).toEqual(to.map((id) => `timeout-now of group 1 and term 4 to ${id}`));
    },
  );
});

describe("a replica", () => {
  const RUNS = { isStopped: false, isRestoring: false };

  beforeEach(() => {
    node.peers.answer.mockRejectedValue(OTHER);
  });

  test.each([
    { starts: false },
    { starts: true, lost: lostOf(1) },
    { starts: true, lost: [{ group: 2, replicaId: 9 }] },
    { starts: true, appliedIndex: 1 },
    { starts: false, appliedIndex: 1, compacted: 2 },
    { starts: true, appliedIndex: 2, compacted: 2 },
    { starts: true, staged: {} },
  ])("waits for an image only if it has lost its state: %j", async (row) => {
    const { lost = lostOf(1, 2), appliedIndex = 0, compacted = 0, staged, starts } = row;
    const [, , replica] = node.replicas;
    node.store.compact(replica.log, compacted);
    await node.sync();
    node.staging.find.mockReturnValue(staged);
    const { repair } = await start({ lost });

    repair.startReplica(stub(replica), stub({ appliedIndex }));

    expect(repair.correctStatus(2, RUNS)).toEqual({ isStopped: !starts, isRestoring: false });
    replica.isStopped = true;
    await node.world.runFor(1_000);
    expect(replica.start).toHaveBeenCalledTimes(Number(starts));
  });

  test("starts with the image that it has requested, and other snapshots pass by", async () => {
    const { repair, attach } = await open({ lost: lostOf(0) });
    const [inner, handler] = [{ onSnapshot: vi.fn(), sendSnapshot: vi.fn() }, vi.fn()];
    const diverted = repair.divertImages(inner);
    diverted.onSnapshot(handler);
    const arrive = (to: number) =>
      inner.onSnapshot.mock.lastCall?.[0]({ group: 0, message: { to, snapshot: { index: 2 } } });
    arrive(0);
    attach();
    repair.startReplica(stub(node.replicas[0]), stub({ appliedIndex: 0 }));
    await node.world.runFor(1_000);

    arrive(1);
    expect(repair.correctStatus(0, RUNS)).toEqual({ isStopped: true, isRestoring: false });
    arrive(0);
    expect(repair.correctStatus(0, RUNS)).toEqual({ isStopped: true, isRestoring: true });
    await node.world.runFor(1_000);
    await diverted.sendSnapshot(stub({}), stub({}));

    expect(node.peers.answer.mock.calls.map(([nodeId]) => nodeId)).toEqual([2, 3]);
    expect(node.replicas[0].start).toHaveBeenCalledOnce();
    expect(handler).toHaveBeenCalledTimes(2);
    expect(inner.sendSnapshot).toHaveBeenCalledOnce();
  });
});

describe("after a replacement", () => {
  async function replacedAgo(...agesMs: number[]) {
    const replacements = agesMs.map((ageMs, at) => ({
      atMs: node.world.wallMs - ageMs,
      cause: "bad block",
      folder: `db.damaged-${at}`,
    }));
    for (const { folder } of replacements) await node.open(folder);
    return replacements;
  }

  test("damaged stores stay until each lost replica has state or is gone", async () => {
    node.store.createGroup(3, TRIO, 1);
    const lost = [...lostOf(0, 1, 3, 4), { group: 2, replicaId: 9 }];
    Object.assign(node.replicas[1].state, { applied: 1, isRestoring: true });
    await start({ lost, replacements: await replacedAgo(8 * DAY_MS) });

    await node.world.runFor(2_000);
    expect(node.reported).toEqual({
      STORE_REBUILDING: [-1, 0, 2].map((partition) => ({ partition })),
    });
    expect([node.stored().lost, node.folders.size, await phase()]).toEqual([
      lostOf(0, 1, 3),
      2,
      "repairing",
    ]);
    expect(node.directory.writeText).toHaveBeenCalledTimes(2);
    for (const { state } of node.replicas) Object.assign(state, { applied: 1, isRestoring: false });
    node.store.destroyReplica(3, 1);
    await node.world.runFor(1_000);

    expect([node.reported, node.folders.size, await phase()]).toEqual([{}, 1, "idle"]);
  });

  test("a node that closes while a replica is lost deletes nothing", async () => {
    const { repair } = await start({
      lost: lostOf(1),
      replacements: await replacedAgo(8 * DAY_MS),
    });
    expect(node.reported).toEqual({ STORE_REBUILDING: [{ partition: 0 }] });

    await repair.close();

    expect([await countLeftTimers(node.world), node.folders.size]).toEqual([0, 2]);
  });

  test("the last damaged store is reported for a day, and kept for a week", async () => {
    const replacements = await replacedAgo(DAY_MS, DAY_MS - 1, 0);
    await start({ replacements });
    const stateAfter = async (hours: number) => {
      await node.world.runFor(hours * HOUR_MS);
      return [node.reported["STORE_REPAIRED"], ...node.folders.keys()];
    };
    const detail = 'the damaged files are in "db.damaged-2" (bad block)';

    expect(await stateAfter(23)).toEqual([[{ detail }], "db", "db.damaged-2"]);
    expect(node.stored().replacements).toEqual([
      { ...replacements[1], folder: null },
      replacements[2],
    ]);
    expect(await stateAfter(1)).toEqual([undefined, "db", "db.damaged-2"]);
    expect(await stateAfter(6 * 24)).toEqual([undefined, "db", "db.damaged-2"]);
    expect(await stateAfter(1)).toEqual([undefined, "db"]);
    expect([node.stored().replacements, await restartsWithin(HOUR_MS)]).toEqual([[], false]);
    expect(await countLeftTimers(node.world)).toBe(0);
  });

  test("a repair whose files are gone is not reported, and is forgotten after a week", async () => {
    await start({ replacements: [{ atMs: node.world.wallMs, cause: "", folder: null }] });

    expect(node.reported).toEqual({});
    await node.world.runFor(8 * DAY_MS);
    expect(node.stored().replacements).toEqual([]);
  });
});
