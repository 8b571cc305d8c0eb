// Node 1 as a repair sees it. Its log is real and on a simulated disk, its folders are a map, and
// its replicas and peers are in the test's hands. Every replica has the id of its node.
import { vi } from "vitest";
import { decodeJson, encodeJson } from "#base/json-bytes";
import {
  type KeyRange,
  type KeyValueSnapshot,
  MemoryEngine,
  StoreFailure,
  WriteBatch,
} from "#engine";
import type { ConfState, Message } from "#raft";
import type { NodeTransport } from "#transport";
import type { ClusterOptions, StoreRepairOptions } from "../../../../cluster/cluster-options.ts";
import { LogStore } from "../../../../cluster/log-store/log-store.ts";
import type { DataDirectory } from "../../../../cluster/membership/data-directory.ts";
import type { MultiRaft } from "../../../../cluster/multiraft/multi-raft.ts";
import { type RepairRecord, RepairRecordFile } from "../../../../cluster/repair/repair-record.ts";
import { SimDisk } from "../../../simulation/sim-disk.ts";
import { stub } from "../../stub.ts";
import { surroundings } from "../fakes.ts";

export const DAY_MS = 86_400_000;
export const DAMAGE: Error = new StoreFailure("bad block");
export const TRIO: ConfState = {
  voters: [1, 2, 3],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};
export const ALL_KEYS = { start: new Uint8Array(0), end: new Uint8Array(0) };

/** A store whose keys begin with their partition, or with 255 for the metadata. */
export class Store extends MemoryEngine {
  /** A read of these partitions fails after its last row. */
  unreadable: readonly number[] = [];
  failure = DAMAGE;
  readonly events: string[] = [];

  async put(key: readonly number[], bytes = 1): Promise<void> {
    const batch = new WriteBatch();
    batch.put(Uint8Array.from(key), new Uint8Array(bytes));
    await this.write(batch);
  }

  async partitions() {
    return (await this.scan(ALL_KEYS)).map(({ key }) => key[0]);
  }

  override snapshot(): KeyValueSnapshot {
    return stub({ iterate: this.#read.bind(this), release: () => this.events.push("release") });
  }

  override async flush(): Promise<void> {
    this.events.push("flush");
  }

  override async close(): Promise<void> {
    this.events.push("close");
  }

  async *#read(range: KeyRange) {
    yield* this.iterate(range);
    if (this.unreadable.includes(range.start[0] as number)) throw this.failure;
  }
}

/** Returns a transport whose peers answer with `peers.answer`, and which the test can `ask`. */
export function fakePeers() {
  const services = new Map<string, (payload: Uint8Array, from: number) => Promise<Uint8Array>>();
  const peers = {
    down: [] as readonly number[],
    answer: vi.fn(async (_node: number, _request: unknown): Promise<unknown> => false),
    sendSnapshot: vi.fn(),
    isAlive: (nodeId: number): boolean => !peers.down.includes(nodeId),
    ask: async (service: string, request: object, from: number) =>
      decodeJson<unknown>((await services.get(service)?.(encodeJson(request), from)) as Uint8Array),
  };
  const transport = stub<NodeTransport>({
    ...peers,
    peers: () => [{ nodeId: 2 }, { nodeId: 3 }],
    register: services.set.bind(services),
    call: async ({ nodeId }: { nodeId: number }, payload: Uint8Array) =>
      encodeJson(await peers.answer(nodeId, payload.length > 0 ? decodeJson(payload) : undefined)),
  });
  return { peers, transport };
}

export function fakeReplica(group: number, confState = TRIO) {
  const state = {
    group,
    replicaId: 1,
    role: "follower",
    term: 4,
    applied: 0,
    isRestoring: false,
    confState,
  };
  const nodeOf = (id: number) => id;
  return {
    group,
    replicaId: 1,
    isStopped: false,
    state,
    status: () => state,
    nodeOf,
    start: vi.fn(),
  };
}

/** The metadata and partitions 0 and 1 have one row and two entries each. */
export async function damagedNode(confState = TRIO) {
  const around = surroundings();
  const { world } = around;
  const { peers, transport } = fakePeers();
  const logDisk = new SimDisk(world).mount(world.process());
  const onFatal = vi.fn();
  const store = await LogStore.open({
    ...around.options,
    directory: "log",
    disk: logDisk,
    segmentBytes: 4_096,
    onDurable() {},
    onDiskFull() {},
    onFatal,
  });
  const replicaOf = (group: number) => {
    store.createGroup(group, confState, 1);
    const log = store.group(group);
    const entry = { term: 1, type: "normal", data: Uint8Array.of(1) } as const;
    store.append(
      log,
      [1, 2].map((index) => ({ ...entry, index })),
      undefined,
    );
    return { ...fakeReplica(group, confState), log };
  };
  const replicas = [replicaOf(0), replicaOf(1), replicaOf(2)] as const;
  const sync = () => {
    store.flush();
    return world.runFor(10);
  };
  await sync();
  const engine = new Store();
  for (const partition of [0, 1, 255]) await engine.put([partition, 1]);
  const folders = new Map([["db", engine]]);
  const space = { usedBytes: 4_000_000, freeBytes: 5_000_000 };
  const repair = {
    keysOfPartition: (id) => ({ start: Uint8Array.of(id), end: Uint8Array.of(id + 1) }),
    hasFolder: (path) => folders.has(path),
    renameFolder(from, to) {
      folders.set(to, folders.get(from) as Store).delete(from);
    },
    removeFolder: (path) => void folders.delete(path),
    spaceOf: () => space,
    onDamaged: vi.fn<StoreRepairOptions["onDamaged"]>(),
    finishSteps: vi.fn(async (): Promise<void> => undefined),
  } satisfies StoreRepairOptions;
  const texts = new Map<string, string>();
  const directory = stub<DataDirectory>({
    enginePath: "db",
    identity: { nodeId: 1, isProvisioned: true },
    readText: (name: string) => texts.get(name),
    writeText: vi.fn((name: string, text: string) => texts.set(name, text)),
    close: vi.fn(),
  });
  const options = stub<ClusterOptions>({
    ...around.options,
    repair,
    onFatal,
    platform: { logDisk },
    log: { segmentBytes: 4_096 },
  });
  const open = async (path: string) => {
    if (!folders.has(path)) folders.set(path, new Store());
    return folders.get(path) as Store;
  };
  const sent: string[] = [];
  const staging = { find: vi.fn(), stage: vi.fn() };
  const multiRaft = stub<MultiRaft>({
    store,
    staging,
    replicas: () => replicas,
    replica: (group: number) => replicas[group],
    isAlive: peers.isAlive,
    continueBehind() {},
    send: (node: number, group: number, { type, term }: Message) =>
      sent.push(`${type} of group ${group} and term ${term} to ${node}`),
  });
  const file = new RepairRecordFile(directory);
  const stored = (): RepairRecord => new RepairRecordFile(directory).record;
  return {
    ...around,
    options,
    repair,
    directory,
    file,
    open,
    peers,
    transport,
    multiRaft,
    replicas,
    store,
    sync,
    engine,
    folders,
    space,
    staging,
    sent,
    onFatal,
    stored,
  };
}

export type DamagedNode = Awaited<ReturnType<typeof damagedNode>>;
