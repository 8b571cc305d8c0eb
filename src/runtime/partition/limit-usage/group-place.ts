/** What a call waits for in its group, as the home of the group knows it. */
import { type InvocationId, partitionKeyOf, withUuid } from "#core/model/index";
import type { Group } from "#core/state-machine/index";
import { GROUPS } from "#runtime/partition-store/group-rows";
import type { ReadHome } from "./level-use.ts";

export interface Seat {
  readonly id: InvocationId;
  readonly homeId: InvocationId;
}

export interface GroupPlace {
  /** The call that runs for it or before it, or that will. An open batch has none yet. */
  readonly runner: InvocationId | undefined;
  /** When a debounce or batch runs, unless more calls come. Undefined once it has begun. */
  readonly dueMs: number | undefined;
}

/** Rows in which the runs of one debounce or batch are looked for. */
const RUNS_MAX = 200;

/** By the id of the call. It lacks those whose group does not know them. */
export async function readGroupPlaces(
  home: ReadHome,
  seats: readonly Seat[],
): Promise<readonly (readonly [InvocationId, GroupPlace])[]> {
  const places: [InvocationId, GroupPlace][] = [];
  for (const [homeId, members] of Map.groupBy(seats, ({ homeId }) => homeId)) {
    const missing = new Set(members.map(({ id }) => id));
    for await (const { runner, followers, waiting, window } of rowsOf(home, homeId)) {
      const last = waiting.at(-1);
      const next = last?.call === undefined ? last?.id : undefined;
      const place = { runner: runner?.id ?? next, dueMs: window?.dueMs };
      for (const { id } of [...followers, ...waiting]) {
        if (missing.delete(id)) places.push([id, place]);
      }
      if (missing.size === 0) break;
    }
  }
  return places;
}

/** A debounce or batch that closes moves to a row of its own, with the same partition key. */
async function* rowsOf(home: ReadHome, homeId: InvocationId): AsyncIterable<Group> {
  const own = await home.read(({ groups }) => groups.get(homeId));
  if (own !== undefined) yield own;
  let count = 0;
  const first = withUuid(homeId, new Uint8Array(16));
  for await (const [id, group] of (await home.tables()).scan(GROUPS, first)) {
    if (count++ === RUNS_MAX || partitionKeyOf(id) !== partitionKeyOf(homeId)) return;
    yield group;
  }
}
