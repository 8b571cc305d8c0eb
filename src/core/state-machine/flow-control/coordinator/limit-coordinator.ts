/**
 * The coordinator of a limit: the partition that queues, grants and refuses its tickets.
 *
 * A ticket is granted on arrival if it fits and no other ticket of the limit waits. Otherwise it
 * joins the fair queueing tree. A path that runs out of capacity is marked as blocked, and its
 * tickets are skipped until an invocation's report or a deadline unblocks it.
 */

import type { InvocationId } from "#core/model/index";
import type { CommandOf } from "../../command.ts";
import { send, sendThroughOutbox } from "../../messages.ts";
import type { Turn } from "../../turn.ts";
import { type LimitLevel, limitLevelsWithRules } from "../levels.ts";
import {
  blockRowName,
  type CoordinatorTicket,
  isTagBlock,
  type LevelBlock,
  lackedResourceOf,
  type QueuedTicket,
  type QueuePosition,
  ticketName,
} from "../limit-tables.ts";
import { levelsOf, limitRootOf, type Ticket, type TicketMessageOf } from "../tickets.ts";
import { hasWaitsFeature } from "../wait-rule.ts";
import { applyReportToCapacity, takeCapacity } from "./capacity.ts";
import {
  dequeue,
  enqueue,
  firstQueuedTicket,
  levelWithShortestMaxWait,
  maxWaitDeadlineOf,
} from "./fair-queueing.ts";
import { isMeterIdle } from "./meter.ts";
import { findDeferredQueueToServe, findObstacle, tagBlockStillApplies } from "./obstacles.ts";
import {
  limitPathOfQueueNode,
  parseQueueTag,
  placeholderTag,
  taggedQueueName,
} from "./queue-names.ts";
import { prefetchNextGrants } from "./read-ahead.ts";
import { findCostRefusal, queueLimitRefusal, sendRefusal, type TicketRefusal } from "./refusals.ts";

/** The most tickets or blocks that one pass processes. A later record processes the rest. */
const MOVES_MAX = 256;
/**
 * Once a log record has caused this many partition-local messages, further grants are sent in a
 * later record.
 */
const CHAIN_MAX = 4 * MOVES_MAX;

export function applyTicketRequest(turn: Turn, request: TicketMessageOf<"ask-ticket">): void {
  const { ticket, isForced } = request;
  const { tickets, order } = turn.state.limits;
  const name = ticketName(ticket);
  const known = request.isRepeated ? tickets.get(name) : undefined;
  if (known !== undefined) {
    if (known.place === undefined) sendGrant(turn, ticket, known.sinceMs);
    else if (request.wantsReceipt) sendReceipt(turn, ticket);
    return;
  }
  const levels = limitLevelsWithRules(turn.state.rules(), ticket.path);
  // The ticket of an ingested record (`patient`) is never refused once it is queued. On arrival,
  // while the record is not acknowledged yet, treat it like a new call's, which may be refused.
  const isUnconfirmed =
    ticket.kind === "patient" && request.wantsReceipt && ticket.isYielded !== true;
  const kind = isUnconfirmed ? "new" : ticket.kind;
  const refusal = findCostRefusal(turn, isUnconfirmed ? { ...ticket, kind } : ticket, levels);
  if (refusal !== undefined) {
    sendRefusal(turn, ticket, refusal);
    return;
  }
  const root = limitRootOf(ticket.path);
  if (isForced || (order.waitingAt(root) === 0 && !findObstacle(turn, ticket, levels))) {
    tickets.create(name, takeCapacity(turn, ticket, levels));
    sendGrant(turn, ticket, turn.nowMs);
    return;
  }
  const position = enqueue(turn, ticket, turn.nowMs);
  tickets.create(name, {
    ticket,
    place: position,
    sinceMs: turn.nowMs,
    pendingLevels: 0,
    probeLevels: 0,
  });
  grantWaiting(turn, root);
  const currentPosition = () => tickets.get(name)?.place;
  // Do not enforce the queue's size limit for a repeated request. Its first copy may already have
  // been refused, with the refusal still in transit, so it must not evict another ticket.
  const isCounted = kind === "new" && !request.isRepeated && ticket.isYielded !== true;
  for (const level of isCounted ? levels.toReversed() : []) {
    const newest = currentPosition();
    if (newest !== undefined) enforceCap(turn, level, { ticket, ...newest });
  }
  const waiting = request.wantsReceipt && (kind === "new" || ticket.isYielded) && currentPosition();
  if (!waiting) return;
  const isFirst = turn.state.limits.nodes.get(waiting.lane)?.lane?.first === waiting.number;
  sendReceipt(turn, ticket, ticket.isYielded === true && !isFirst ? { isBehind: true } : {});
}

function sendReceipt(
  turn: Turn,
  { invocationId, number }: Ticket,
  delay: Pick<TicketMessageOf<"queue-ticket">, "isBehind" | "lacks"> = {},
): void {
  send(turn, { kind: "queue-ticket", targetId: invocationId, number, ...delay });
}

type PositionedTicket = QueuePosition & { readonly ticket: Ticket };

/** Refuses one ticket if more than `maxWaiting` tickets wait under a limit path. */
function enforceCap(turn: Turn, level: LimitLevel, newest: PositionedTicket): void {
  const { order } = turn.state.limits;
  const { maxWaiting, dropsOldest } = level.limits;
  if (maxWaiting === undefined || order.waitingAt(level.path) <= maxWaiting) return;
  const queue = dropsOldest === true ? order.oldestQueue(level.path) : undefined;
  const refused = queue === undefined ? newest : firstQueuedTicket(turn.state, queue);
  const isNewest = refused.lane === newest.lane && refused.number === newest.number;
  refuseWaiting(turn, refused, queueLimitRefusal(isNewest ? "max-waiting" : "dropped", level));
  unblockPath(turn, refused.ticket.path);
}

export function applyTicketReport(turn: Turn, report: TicketMessageOf<"report-ticket">): void {
  const { tickets } = turn.state.limits;
  const name = ticketName(report);
  const row = tickets.get(name);
  if (row?.place !== undefined && report.ends) {
    dequeue(turn, row.place, "removed");
    tickets.set(name, undefined);
  }
  const granted = row?.place === undefined ? row : undefined;
  applyReportToCapacity(turn, report, granted);
  if (granted !== undefined) {
    const probeLevels = report.outcome === undefined ? granted.probeLevels : 0;
    tickets.set(name, report.ends ? undefined : { ...granted, pendingLevels: 0, probeLevels });
  }
  unblockPath(turn, report.path);
}

/**
 * Unblocks all prefixes of a limit path after their capacity has changed, and grants the tickets
 * that now fit.
 */
export function unblockPath(turn: Turn, path: string): void {
  const { blocks, order } = turn.state.limits;
  // A ticket only waits if some limit is blocked, so without blocks there is nothing to grant in
  // this partition.
  if (blocks.rows.size === 0) return;
  for (const level of levelsOf(path)) {
    for (const name of ["slots", "units", "budget"].map((lack) => blockRowName(level, lack))) {
      if (blocks.get(name) !== undefined) blocks.set(name, undefined);
    }
    for (const name of order.tagBlocksAt(level)) {
      const holds =
        order.hasTaggedQueue(name) && tagBlockStillApplies(turn, blocks.get(name) as LevelBlock);
      if (!holds) blocks.set(name, undefined);
    }
  }
  grantWaiting(turn, limitRootOf(path));
}

/**
 * Grants a limit's waiting tickets in fair order, until all that remain lack capacity. Returns the
 * number of tickets that it examined.
 */
function grantWaiting(turn: Turn, root: string): number {
  const { state } = turn;
  const { order, tickets, claims } = state.limits;
  const local: InvocationId[] = [];
  let moves = 0;
  for (let queue = order.nextQueue(root); queue !== undefined; queue = order.nextQueue(root)) {
    if (moves++ === MOVES_MAX) {
      setBlock(turn, { path: root, cause: "work", unit: undefined, untilMs: turn.nowMs });
      break;
    }
    const head = nextHead(turn, queue);
    const { ticket } = head;
    const levels = limitLevelsWithRules(state.rules(), ticket.path);
    const refusal = findCostRefusal(turn, ticket, levels);
    if (refusal === undefined && holdBackIfBlocked(turn, head, levels)) continue;
    if (state.isLocal(ticket.invocationId)) local.push(ticket.invocationId);
    if (refusal !== undefined) {
      refuseWaiting(turn, head, refusal);
      continue;
    }
    dequeue(turn, head, "served");
    endTagBlock(turn, head.lane);
    tickets.set(ticketName(ticket), takeCapacity(turn, ticket, levels));
    sendGrant(turn, ticket, turn.nowMs);
  }
  state.invocations.expect(local);
  claims.expect(local);
  return moves;
}

type Head = QueuePosition & QueuedTicket;

function nextHead(turn: Turn, queue: string): Head {
  const head = firstQueuedTicket(turn.state, queue);
  const levels = limitLevelsWithRules(turn.state.rules(), head.ticket.path);
  const deferred = findDeferredQueueToServe(turn, head.ticket, levels);
  return deferred === undefined ? head : firstQueuedTicket(turn.state, deferred);
}

/**
 * Checks whether the first ticket of a queue can be granted. If not, blocks its limit path or moves
 * the ticket aside to a tagged queue, and returns true.
 */
function holdBackIfBlocked(turn: Turn, head: Head, levels: readonly LimitLevel[]): boolean {
  const block = findObstacle(turn, head.ticket, levels);
  if (block !== undefined && !isTagBlock(block)) {
    setBlock(turn, block);
    return true;
  }
  const tag = block?.tag ?? findEarlierTag(turn, head, levels);
  if (tag === undefined) return false;
  if (tag !== parseQueueTag(head.lane)?.tag) moveAside(turn, head, tag);
  if (block !== undefined) setBlock(turn, block);
  return true;
}

/**
 * Looks for a side queue of earlier calls that need the same limit next as this ticket's call, and
 * returns that queue's tag. The ticket must join those calls instead of overtaking them.
 */
function findEarlierTag(turn: Turn, { ticket, lane: queue }: Head, levels: readonly LimitLevel[]) {
  if (ticket.nextLimit === undefined || parseQueueTag(queue) !== undefined) return undefined;
  return levels
    .map(({ depth }) => placeholderTag(depth, ticket))
    .find((tag) => turn.state.limits.nodes.get(taggedQueueName(queue, tag)) !== undefined);
}

/**
 * Moves a ticket to the queue with this tag, so that other tickets can pass it. The ticket keeps
 * its arrival time.
 */
function moveAside(turn: Turn, head: Head, tag: string): void {
  const { ticket, sinceMs } = head;
  // Enqueue before dequeuing, so that the ticket's limit path keeps its position in the fair order.
  const position = enqueue(turn, ticket, sinceMs, tag);
  dequeue(turn, head, "removed");
  endTagBlock(turn, head.lane);
  const row: CoordinatorTicket = {
    ticket,
    place: position,
    sinceMs,
    pendingLevels: 0,
    probeLevels: 0,
  };
  turn.state.limits.tickets.set(ticketName(ticket), row);
  const { unit, count = 0 } = parseQueueTag(position.lane) ?? {};
  if (unit !== undefined) sendReceipt(turn, ticket, { lacks: [unit, count] });
}

/**
 * Unblocks a tagged queue after the ticket that blocked it has left, since the next ticket may fit.
 */
function endTagBlock({ state: { limits } }: Turn, queue: string): void {
  const tag = parseQueueTag(queue);
  const name = tag && blockRowName(tag.path, tag.tag);
  if (name !== undefined && limits.blocks.get(name) !== undefined)
    limits.blocks.set(name, undefined);
}

function setBlock(turn: Turn, block: LevelBlock): void {
  turn.state.limits.blocks.set(blockRowName(block.path, lackedResourceOf(block)), block);
}

function refuseWaiting(turn: Turn, positioned: PositionedTicket, refusal: TicketRefusal): void {
  dequeue(turn, positioned, "removed");
  turn.state.limits.tickets.set(ticketName(positioned.ticket), undefined);
  sendRefusal(turn, positioned.ticket, refusal);
}

export function sendGrant(
  turn: Turn,
  { invocationId, number, path }: Ticket,
  grantedMs: number,
): void {
  // Break long chains across log records: a call may give its grant back immediately, which grants
  // the next call, and so on through a whole backlog.
  const deliver =
    turn.loopback.length < CHAIN_MAX || !hasWaitsFeature(turn.state) ? send : sendThroughOutbox;
  deliver(turn, { kind: "grant-ticket", targetId: invocationId, number, path, grantedMs });
}

/**
 * Unblocks the limits and times out the tickets whose deadlines are due, and deletes rate and
 * budget counters that are empty.
 */
export function applyWakeLimits(turn: Turn, { idle }: CommandOf<"wake-limits">): void {
  const { order, blocks, meters } = turn.state.limits;
  // Remove all due blocks before granting any ticket, so that their limit paths are served in fair
  // order.
  const roots = new Set<string>();
  const expired = new Set<string>();
  for (let moves = 0; moves < MOVES_MAX; moves++) {
    const due = order.firstDue;
    if (due === undefined || due.dueMs > turn.nowMs) break;
    roots.add(limitRootOf(due.name));
    if (blocks.get(due.name) === undefined) expired.add(expireHead(turn, due.name));
    else blocks.set(due.name, undefined);
  }
  prefetchNextGrants(turn.state, roots);
  for (const path of expired) unblockPath(turn, path);
  let moves = 0;
  for (const path of roots) {
    if (moves < MOVES_MAX) moves += grantWaiting(turn, path);
    else setBlock(turn, { path, cause: "work", unit: undefined, untilMs: turn.nowMs });
  }
  meters.expect(idle);
  for (const path of idle) {
    const meter = meters.get(path);
    if (meter !== undefined && isMeterIdle(meter, turn.nowMs)) meters.set(path, undefined);
  }
}

/** Refuses the first ticket of a queue because it has waited too long, and returns its path. */
function expireHead(turn: Turn, queue: string): string {
  const path = limitPathOfQueueNode(queue);
  const levels = limitLevelsWithRules(turn.state.rules(), path);
  const head = firstQueuedTicket(turn.state, queue);
  const refusal = queueLimitRefusal("max-wait", levelWithShortestMaxWait(levels) as LimitLevel);
  const block = hasWaitsFeature(turn.state) ? findObstacle(turn, head.ticket, levels) : undefined;
  const resetMs = block?.tag === "budget" ? block.untilMs : undefined;
  const retryAfterMs = resetMs === undefined ? refusal.retryAfterMs : resetMs - turn.nowMs;
  refuseWaiting(turn, head, { ...refusal, retryAfterMs });
  return path;
}

/**
 * Applies new rules to all waiting tickets. It makes the next `wake-limits` record check every
 * blocked limit again, and recomputes the deadlines of the queues.
 */
export function applyRulesToQueues(turn: Turn): void {
  const { blocks, nodes } = turn.state.limits;
  for (const [name, block] of blocks.rows) blocks.set(name, { ...block, untilMs: turn.nowMs });
  for (const [name, node] of nodes.rows) {
    if (node.lane === undefined) continue;
    const dueMs = maxWaitDeadlineOf(turn, name, node.lane.sinceMs);
    if (dueMs !== node.lane.dueMs) nodes.set(name, { ...node, lane: { ...node.lane, dueMs } });
  }
}
