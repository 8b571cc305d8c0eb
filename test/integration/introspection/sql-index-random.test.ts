// Whatever happens to invocations, leaders and replicas, all nodes answer as the stores would.
import { afterEach, expect, test } from "vitest";
import type { Introspection } from "#api/introspection/index";
import type { InvocationId } from "#core/model/index";
import { idIn } from "#fixtures/partition-cluster";
import { IndexedCluster, idsFound } from "./indexed-cluster.ts";
import { rowsOf } from "./introspection-harness.ts";

const ALL = "SELECT * FROM sys_invocation ORDER BY id";
/** Nodes keep these between two statements. */
const OF_JOURNALS = [
  "SELECT id, index, entry_type, appended_at FROM sys_journal ORDER BY id, index",
  "SELECT id, index, status, attempts FROM sys_step ORDER BY id, index",
];
const PARTITIONS = 4;
const ROUNDS = 3;
const STEPS = 25;

let life: IndexedCluster;

afterEach(() => life.close());

/** The same numbers for the same seed. */
function numbers(seed: number): (below: number) => number {
  let state = seed;
  return (below) => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) & 0x7fff_ffff;
    return (state >>> 8) % below;
  };
}

class RandomLife {
  readonly #random: (below: number) => number;
  readonly #replicas: readonly number[];
  readonly #ids: InvocationId[] = [];

  constructor(seed: number, replicas: readonly number[]) {
    this.#random = numbers(seed);
    this.#replicas = replicas;
  }

  async step(): Promise<void> {
    const { cluster } = life;
    const partitionId = this.#random(PARTITIONS);
    const action = this.#random(20);
    const group = cluster.group(partitionId);
    const nodeId = this.#replicas[this.#random(this.#replicas.length)] ?? 1;
    if (action === 0) await group.elect(nodeId);
    else if (action === 1 && group.leader !== nodeId) {
      group.leave(nodeId);
      await cluster.addReplica(nodeId, partitionId);
    } else if (action < 10) {
      const id = idIn(partitionId, `random ${this.#ids.length}`);
      this.#ids.push(id);
      await life.send(id, this.#random(3) === 0 ? "echo" : "hold");
    } else await this.#change(this.#ids[this.#random(this.#ids.length)], action);
  }

  async #change(invocationId: InvocationId | undefined, action: number): Promise<void> {
    if (invocationId === undefined) return;
    const { host } = life.cluster.node(1);
    const leader = life.cluster.group(host.partitionOf(invocationId)).leader ?? 1;
    if (action < 13) {
      life.cluster.node(leader).invoker.finish(invocationId);
      return;
    }
    const kinds = ["kill", "pause", "resume", "purge"] as const;
    const kind = `${kinds[action % kinds.length] ?? "kill"}-invocation` as const;
    const asked =
      kind === "resume-invocation" ? { kind, invocationId, deployment: undefined } : null;
    // One that is not in the right state for it is left as it is.
    await host
      .request(invocationId, (asked ?? { kind, invocationId }) as never)
      .catch(() => undefined);
  }
}

/** Rows when nothing happens any more: attempts begin and end on their own. */
async function rowsAtRest(scanned: Introspection) {
  for (let before = ""; ;) {
    const rows = await rowsOf(scanned, ALL);
    const now = JSON.stringify(rows);
    if (now === before) return rows;
    before = now;
  }
}

test.each([
  [1, [1, 2, 3]],
  // Node 3 has no replica of anything.
  [2, [1, 2]],
])("seed %i, replicas on %j", async (seed, replicas) => {
  life = await IndexedCluster.start(replicas);
  const random = new RandomLife(seed, replicas);
  const nodes = [1, 2, 3].map((nodeId) => life.open(nodeId, true));
  const scanned = life.open(1, false);

  for (let round = 0; round < ROUNDS; round++) {
    // Somebody asks while things happen.
    const asked = nodes[round % nodes.length] as Introspection;
    const meanwhile = rowsOf(asked, "SELECT count(*) AS n FROM sys_invocation, sys_journal");
    for (let step = 0; step < STEPS; step++) await random.step();
    await meanwhile;
    for (const group of life.cluster.groups) await group.settled();
    const expected = await rowsAtRest(scanned);
    const found = await Promise.all(nodes.map((node) => rowsOf(node, ALL)));
    expect(expected.length).toBeGreaterThan(50);
    for (const rows of found) expect(rows).toEqual(expected);
    // Without an index, a node would answer all this by scans.
    for (const node of nodes) expect(await idsFound(node, "")).toHaveLength(expected.length);
    for (const sql of OF_JOURNALS) {
      const stored = await rowsOf(scanned, sql);
      for (const node of nodes) expect(await rowsOf(node, sql)).toEqual(stored);
    }
  }
});
