import {
  type InvocationId,
  type InvocationStatus,
  splitServiceInstanceKey,
} from "#core/model/index";
import { partitionDigest } from "#runtime/partition-store/index";
import { decodeValue } from "./sim-attempt.ts";
import { textOf } from "./sim-caller.ts";
import { isInjectedDamage } from "./sim-engine.ts";
import type { SimLedger } from "./sim-ledger.ts";
import type { SimServer } from "./sim-server.ts";

/** The group that keeps the documents of the cluster. */
const METADATA_GROUP = 0;

/** What of a partition is not at rest. */
export interface Unrest {
  readonly text: string;
  /** Invocations that an operator has to resume. */
  readonly paused: readonly InvocationId[];
}

/** Server that leads a partition and has told its processor. */
export function leaderOf(
  servers: readonly SimServer[],
  partitionId: number,
): SimServer | undefined {
  return servers.find(({ host }) => host?.processor(partitionId)?.isLeader === true);
}

/** Whether the cluster can be changed. */
export function isMetadataLed(servers: readonly SimServer[]): boolean {
  return servers.some(({ cluster }) =>
    cluster?.groups().some(({ group, role }) => group === METADATA_GROUP && role === "leader"),
  );
}

/** In each term of each group at most one node leads. */
export function checkLeaders(
  servers: readonly SimServer[],
  leaders: Map<string, number>,
  ledger: SimLedger,
): void {
  for (const { cluster, nodeId } of servers) {
    for (const { group, role, term } of cluster?.groups() ?? []) {
      if (role !== "leader") continue;
      const place = `group ${group}, term ${term}`;
      const known = leaders.get(place);
      if (known === undefined) leaders.set(place, nodeId);
      else if (known !== nodeId) ledger.violate(`${place}: nodes ${known} and ${nodeId} lead`);
    }
  }
}

/**
 * What still has to happen in a partition, by the tables of its leader; undefined: nothing.
 *
 * @param untilMs later timers do not count
 */
export async function findUnrest(
  servers: readonly SimServer[],
  partitionId: number,
  untilMs = Number.POSITIVE_INFINITY,
): Promise<Unrest | undefined> {
  const leader = leaderOf(servers, partitionId);
  const host = leader?.host;
  if (host === undefined) return { text: `partition ${partitionId} has no leader`, paused: [] };
  await host.flush();
  const tables = host.tables(partitionId);
  const paused: InvocationId[] = [];
  const found: string[] = [];
  for await (const [id, status] of tables.invocations()) {
    if (status.kind === "paused") paused.push(id);
    if (status.kind !== "completed") found.push(describe(id, status));
  }
  for await (const { sequence, message } of tables.outbox()) {
    found.push(`outbox ${sequence} ${message.kind}`);
  }
  for await (const { instance, value } of tables.locks()) {
    found.push(`lock of ${instance} by ${value}`);
  }
  for await (const { instance } of tables.inbox()) found.push(`inbox of ${instance}`);
  for (const timer of await tables.timers(undefined, 100)) {
    if (timer.timeMs <= untilMs) found.push(`timer ${JSON.stringify(timer)}`);
  }
  if (found.length === 0) return undefined;
  const text = `partition ${partitionId} at node ${leader?.nodeId}: ${found.slice(0, 5).join("; ")}`;
  return { text, paused };
}

function describe(id: InvocationId, status: InvocationStatus): string {
  const { service, handler } = status.metadata.target;
  return `${id} (${service}/${handler}) is ${status.kind}`;
}

/** Replicas that have applied the same have the same tables. Returns what is not the same yet. */
export async function compareReplicas(
  servers: readonly SimServer[],
  partitionId: number,
): Promise<string | undefined> {
  const holders = servers.filter(({ host }) => host?.processor(partitionId) !== undefined);
  const indexes = holders.map(({ host }) => host?.processor(partitionId)?.log.appliedIndex ?? 0);
  const highest = Math.max(...indexes);
  const behind = holders.filter((_, at) => indexes[at] !== highest);
  if (behind.length > 0) {
    return `partition ${partitionId}: applied ${indexes.join()} on ${holders.map(({ name }) => name)}`;
  }
  const reading = Promise.all(
    holders.map(async ({ host, run }) => {
      await host?.flush();
      const engine = run?.store;
      if (engine === undefined) return undefined;
      // This read may be the first to meet a damaged store, which its node then repairs.
      return partitionDigest(engine, partitionId, async () => undefined).catch((error: unknown) => {
        if (!isInjectedDamage(error)) throw error;
        return "damaged";
      });
    }),
  );
  const digests = await Promise.race([reading, ...holders.map(whenEnded)]);
  if (digests === undefined) return `partition ${partitionId}: a node has ended meanwhile`;
  if (new Set(digests).size <= 1) return undefined;
  return `partition ${partitionId}: digests ${digests.join()} at ${highest}`;
}

/** A node that ends answers nothing that it was asked. */
function whenEnded(server: SimServer | undefined): Promise<undefined> {
  return new Promise((end) => server?.run?.waiting.add(() => end(undefined)));
}

/** Compares digests as `partitions verify` does. Returns any verdict but `equal`. */
export async function verifyReplicas(
  servers: readonly SimServer[],
  partitionId: number,
): Promise<string | undefined> {
  const leader = leaderOf(servers, partitionId);
  const placed = leader?.cluster?.table.partitions.find((each) => each.partitionId === partitionId);
  if (placed?.replicas.length === 1) return undefined;
  const verdict = await Promise.race([leader?.host?.checkDigest(partitionId), whenEnded(leader)]);
  if (verdict?.kind === "equal") return undefined;
  return `partition ${partitionId}: the verdict is ${JSON.stringify(verdict)}`;
}

/** What leaders hold in the end, compared with what the world has seen. */
export async function checkEnd(
  servers: readonly SimServer[],
  partitionIds: readonly number[],
  ledger: SimLedger,
): Promise<number> {
  const lists = new Map<string, readonly string[]>();
  const succeeded = new Set<InvocationId>();
  const known = new Set<InvocationId>();
  // All at once: leaders may still move while tables are read.
  const everything = partitionIds.map((partitionId) => {
    const host = leaderOf(servers, partitionId)?.host;
    if (host === undefined) throw new Error(`Partition ${partitionId} has no leader`);
    return host.tables(partitionId);
  });
  for (const tables of everything) {
    for await (const { instance, key, value } of tables.state()) {
      const name = splitServiceInstanceKey(instance);
      if (key === "list") lists.set(name.key, decodeValue(value) as string[]);
    }
    for await (const [id, status] of tables.invocations()) {
      known.add(id);
      if (status.kind !== "completed") continue;
      ledger.noteResult(id, textOf(status.result));
      if (status.result.kind === "success") succeeded.add(id);
    }
  }
  for (const id of ledger.results.keys()) {
    const isKept = ledger.keepsJournals || !ledger.passing.has(id);
    if (isKept && !known.has(id)) ledger.violate(`${id} has ended and is gone`);
  }
  for (const append of ledger.appends.values()) {
    if (append.parent !== undefined && succeeded.has(append.parent)) append.isRequired = true;
  }
  ledger.checkLists(lists);
  return known.size;
}
