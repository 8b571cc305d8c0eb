/**
 * Prefetches the rows that a record will read, since each cache miss makes the partition apply the
 * whole record again.
 */
import type { OutboxMessage } from "../../outbox-message.ts";
import type { PartitionState } from "../../partition-state.ts";
import { limitLevelsWithRules } from "../levels.ts";
import { type LimitTables, queuedTicketName, ticketName } from "../limit-tables.ts";
import { levelsOf, limitRootOf } from "../tickets.ts";
import { limitPathOfQueueNode } from "./queue-names.ts";

/** Returns the names of the queued tickets and the meters that a limit's next grants will read. */
export function rowsForNextGrants(
  { order, nodes }: Pick<LimitTables, "order" | "nodes">,
  root: string,
  count: number,
): { readonly ticketNames: readonly string[]; readonly paths: readonly string[] } {
  const queues = order.upcomingQueues(root, count);
  // A grant also reads the next ticket in its queue.
  const depth = Math.ceil(count / queues.length) + 1;
  const ticketNames = queues.flatMap((name) => {
    const { first = 0, last = 0 } = nodes.get(name)?.lane ?? {};
    const length = Math.min(depth, last - first + 1);
    return Array.from({ length }, (_, ahead) => queuedTicketName(name, first + ahead));
  });
  return { ticketNames, paths: queues.flatMap((name) => levelsOf(limitPathOfQueueNode(name))) };
}

/**
 * Prefetches the rows for the next grant of several limits. The store's own prefetching covers only
 * one limit at a time.
 */
export function prefetchNextGrants({ limits }: PartitionState, roots: ReadonlySet<string>): void {
  if (roots.size < 2) return;
  const upcoming = Array.from(roots, (root) => rowsForNextGrants(limits, root, 1));
  limits.queued.expect(upcoming.flatMap(({ ticketNames }) => ticketNames));
  limits.meters.expect(upcoming.flatMap(({ paths }) => paths));
}

/** Prefetches the rows for a delivery. A replica calls this only after a cache miss. */
export function prefetchTicketRows(
  state: PartitionState,
  items: readonly { readonly message: OutboxMessage }[],
): void {
  if (!items.some(({ message }) => message.kind.endsWith("-ticket"))) return;
  const ids: string[] = [];
  const names: string[] = [];
  const paths = new Set<string>();
  for (const { message } of items) {
    if (message.kind === "ask-ticket") paths.add(message.ticket.path);
    if (message.kind === "ask-ticket" && message.isRepeated) names.push(ticketName(message.ticket));
    if (message.kind === "report-ticket") paths.add(message.path);
    if (message.kind === "report-ticket") names.push(ticketName(message));
    if (RESPONSE_KINDS.includes(message.kind) && "targetId" in message) ids.push(message.targetId);
  }
  const levels = [...paths].flatMap((path) => limitLevelsWithRules(state.rules(), path));
  state.limits.claims.expect(ids);
  state.limits.tickets.expect(names);
  state.limits.meters.expect(levels.flatMap(({ path, isMetered }) => (isMetered ? path : [])));
  prefetchNextGrants(state, new Set(Array.from(paths, limitRootOf)));
}

const RESPONSE_KINDS: readonly string[] = ["grant-ticket", "queue-ticket", "refuse-ticket"];
