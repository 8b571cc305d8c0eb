import { TABLES, tablePrefix } from "#runtime/partition-store/keys";
import type { SimRandom } from "../sim-random.ts";
import type { SimServer } from "./sim-server.ts";

/** Where a bit flips: in the state of a partition, in the metadata, or in a file's index. */
export type DamageSite = number | "metadata" | "unopenable";

/** Damages the store of a node, so that every read of these rows fails from now on. */
export function damageStore({ storage }: SimServer, site: DamageSite): void {
  if (site === "unopenable") storage.isUnopenable = true;
  else if (site === "metadata") storage.damage.push({ start: Uint8Array.of(0xff), end: END });
  else storage.damage.push(stateOf(site));
}

/** Lets the disk fail each read of these partitions' state, as bad sectors do. */
export function failReads({ storage }: SimServer, partitionIds: readonly number[]): void {
  storage.damage.push(...partitionIds.map(stateOf));
}

const stateOf = (partitionId: number) => ({
  start: tablePrefix(partitionId, TABLES.state),
  end: tablePrefix(partitionId, TABLES.state + 1),
});
const END = Uint8Array.of(0xff, 0xff);

/** Damages a random site. The node crashes if only a start can find the damage. */
export function damageStoreAtRandom(server: SimServer, random: SimRandom): void {
  const ids = server.host?.partitionIds ?? [];
  const site = random.pick<DamageSite>([...ids, ...ids, "metadata", "unopenable"]);
  damageStore(server, site);
  if (typeof site !== "number") server.crash();
  // A scan finds the damage soon, as a compaction would.
  else server.run?.process.after(random.nextBelow(2_000), () => scan(server, site));
}

/** Reads a partition's rows on a node, and ignores the outcome. */
export function scan({ run }: SimServer, partitionId: number): void {
  run?.engine?.scan(stateOf(partitionId), { limit: 1 }).catch(() => undefined);
}
