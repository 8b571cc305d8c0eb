/** Lays out the service map, with callers to the left of the services that they call. */
import type { TrafficRoute } from "#core/api-types/overview";

export interface ServiceMapNode {
  /**
   * The name of a service. Other sources of calls begin with a slash, which no service name
   * contains.
   */
  readonly id: string;
  readonly column: number;
  /** The vertical position, from 0 at the top to 1 at the bottom. */
  readonly height: number;
}

export function callerNodeIdOf({ by, from }: Pick<TrafficRoute, "by" | "from">): string {
  return from ?? `/${by}`;
}

/**
 * Positions the nodes of the map. The result does not depend on the order of the routes, so the map
 * stays still while the numbers change.
 */
export function layOutServiceMap(
  routes: readonly Pick<TrafficRoute, "by" | "from" | "to">[],
): ReadonlyMap<string, ServiceMapNode> {
  const ids = [...new Set(routes.flatMap((route) => [callerNodeIdOf(route), route.to]))].sort();
  const callersOf = (id: string) =>
    routes.filter(({ from, to }) => to === id && from !== id).map(callerNodeIdOf);
  const columns = new Map<string, number>();
  const columnOf = (id: string): number => {
    const known = columns.get(id);
    if (known !== undefined) return known;
    // Set a provisional column, which ends the recursion if the calls form a cycle.
    columns.set(id, 0);
    const callers = callersOf(id).sort().map(columnOf);
    const column = id.startsWith("/") ? 0 : Math.max(0, ...callers) + 1;
    columns.set(id, column);
    return column;
  };
  const groups = [...Map.groupBy(ids, columnOf)].sort(([left], [right]) => left - right);
  const nodes = new Map<string, ServiceMapNode>();
  for (const [column, [, members]] of groups.entries()) {
    // Order the services of a column by the average height of their callers, so that few lines
    // cross.
    const pullOf = (id: string) => {
      const heights = callersOf(id).flatMap((caller) => nodes.get(caller)?.height ?? []);
      return heights.sort().reduce((all, each) => all + each, 0) / Math.max(1, heights.length);
    };
    members.sort((left, right) => pullOf(left) - pullOf(right));
    for (const [row, id] of members.entries()) {
      nodes.set(id, { id, column, height: (row + 0.5) / members.length });
    }
  }
  return nodes;
}

export type ServiceMapPosition = Omit<ServiceMapNode, "id">;

/**
 * Returns the points at which the line from a caller to a service crosses each column. The line
 * passes beside boxes, not behind them.
 */
export function waypointsBetween(
  from: ServiceMapPosition,
  to: ServiceMapPosition,
  nodes: ReadonlyMap<string, ServiceMapPosition>,
): readonly ServiceMapPosition[] {
  const columns = Map.groupBy(nodes.values(), ({ column }) => column);
  const clearance = 0.5 / Math.max(3, ...[...columns.values()].map(({ length }) => length));
  const way = [from];
  for (let column = from.column + 1; column < to.column; column++) {
    const { height: last } = way.at(-1) ?? from;
    const straight = last + (to.height - last) / (to.column - column + 1);
    const box = columns.get(column)?.find(({ height }) => Math.abs(height - straight) < clearance);
    const beside = box && box.height + (straight > box.height ? clearance : -clearance);
    way.push({ column, height: beside ?? straight });
  }
  return [...way, to];
}
