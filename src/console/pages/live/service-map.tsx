import type { TrafficRoute } from "#core/api-types/overview";
import { linkTo } from "../../frame/router.ts";
import { formatCount, oneLine } from "../../model/format.ts";
import { sum } from "../../model/issues.ts";
import {
  callerNodeIdOf,
  layOutServiceMap,
  type ServiceMapNode,
  type ServiceMapPosition,
  waypointsBetween,
} from "../../model/service-map.ts";
import { isNarrow } from "../../parts/screen.ts";

interface ServiceMapProps {
  readonly routes: readonly TrafficRoute[];
  readonly chosen: string | null;
}

/** The minimum width of a column and height of a row of the map, in pixels. */
const COLUMN = 190;
const COLUMN_NARROW = 86;
const ROW = 84;
/** The fraction of a column's width that its boxes occupy. */
const BOX = 0.7;
const SOURCES: Readonly<Record<string, string>> = {
  "/ingress": "Clients",
  "/subscription": "Subscriptions",
};

/**
 * Draws services as boxes and calls as lines. Lines are thicker for more calls, and red if calls
 * are blocked.
 */
export function ServiceMap({ routes, chosen }: ServiceMapProps) {
  const nodes = layOutServiceMap(routes);
  const columns = Map.groupBy(nodes.values(), ({ column }) => column);
  const rows = Math.max(...[...columns.values()].map(({ length }) => length));
  const width = 100 / (columns.size - 1 + BOX);
  const top = Math.max(10, ...routes.map(({ calls }) => calls));
  return (
    <section class="sheet map" aria-label="Map of services">
      <div
        style={{
          minWidth: `${(100 / width) * (isNarrow.value ? COLUMN_NARROW : COLUMN)}px`,
          minHeight: `${rows * ROW}px`,
        }}
      >
        <svg viewBox="0 0 100 100" preserveAspectRatio="none" aria-hidden="true">
          {routes.toSorted(byUrgency).map((route) => {
            const [from, end] = [nodes.get(callerNodeIdOf(route)), nodes.get(route.to)];
            if (from === undefined || end === undefined || from === end) return null;
            const d = pathOf(waypointsBetween(from, end, nodes), width);
            const way = `${nameOf(from)} → ${nameOf(end)}`;
            const { calls, blocked } = route;
            const isAside = chosen !== null && chosen !== from.id && chosen !== end.id;
            return (
              <g
                key={`${from.id} ${end.id}`}
                data-state={blocked > 0 ? "failed" : calls > 0 ? "running" : ""}
                opacity={isAside ? 0.2 : 1}
              >
                <title>{`${way}: ${calls} a minute, ${blocked} blocked`}</title>
                <path d={d} stroke-width={2 + 9 * Math.sqrt(calls / top)} />
                {calls > 0 && <path d={d} class="flow" />}
              </g>
            );
          })}
        </svg>
        {[...nodes.values()].map((node) => (
          <Box key={node.id} node={node} width={width} routes={routes} chosen={chosen} />
        ))}
      </div>
    </section>
  );
}

/** Sorts blocked routes last, so that they are drawn on top. */
function byUrgency(left: TrafficRoute, right: TrafficRoute): number {
  const rankOf = ({ blocked, calls }: TrafficRoute) => (blocked > 0 ? 2 : Math.sign(calls));
  return rankOf(left) - rankOf(right);
}

/** Returns an SVG path with curves between columns and straight lines across them. */
function pathOf(way: readonly ServiceMapPosition[], width: number): string {
  const bend = (width * (1 - BOX)) / 2;
  const parts = way.map(({ column, height }, index) => {
    const [left, right, y] = [column * width, (column + BOX) * width, height * 100];
    const last = way[index - 1];
    if (last === undefined) return `M${right} ${y}`;
    const curve = [(last.column + BOX) * width + bend, last.height * 100, left - bend, y, left, y];
    return `C${curve.join(" ")}${index < way.length - 1 ? `H${right}` : ""}`;
  });
  return parts.join("");
}

function nameOf({ id }: ServiceMapNode): string {
  return SOURCES[id] ?? oneLine(id);
}

function Box({
  node,
  width,
  routes,
  chosen,
}: ServiceMapProps & { node: ServiceMapNode; width: number }) {
  const { id, column, height } = node;
  const isSource = id.startsWith("/");
  const own = routes.filter((route) => (isSource ? callerNodeIdOf(route) : route.to) === id);
  const total = (name: "calls" | "failed" | "blocked") => sum(own.map((route) => route[name]));
  const [blocked, failed] = isSource ? [0, 0] : [total("blocked"), total("failed")];
  return (
    <a
      class="users"
      href={linkTo(["live"], { service: isSource || id === chosen ? undefined : id })}
      title={nameOf(node)}
      aria-current={id === chosen}
      data-state={blocked > 0 ? "failed" : ""}
      style={{ left: `${column * width}%`, top: `${height * 100}%`, width: `${BOX * width}%` }}
    >
      <b>{nameOf(node)}</b>
      <span class="soft">
        {total("calls") === 0 ? "idle" : `${formatCount(total("calls"))} / min`}
        {failed > 0 && `, ${formatCount(failed)} failed`}
      </span>
      {blocked > 0 && <span class="toned">{formatCount(blocked)} blocked</span>}
    </a>
  );
}
