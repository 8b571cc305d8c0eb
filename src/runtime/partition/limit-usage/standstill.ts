/**
 * Decides whether the holders of a level, or the runner of a group, will ever free their slot by
 * themselves.
 *
 * The search follows what they wait for through the cluster, breadth first: the calls that they
 * await, the holders of their keys, the runners of their groups, and the holders of the full levels
 * at which they wait. One call that makes progress anywhere is enough to rule out a stall, since
 * its end unblocks the calls that wait for it. A deadlock is a cycle, in which the search finds
 * nothing new.
 */
import type { InvocationId } from "#core/model/index";
import { ticketName } from "#core/state-machine/flow-control/limit-tables";
import { levelsOf } from "#core/state-machine/flow-control/tickets";
import type { InspectorClient } from "../inspection/inspectors.ts";
import type { CallDependency, CallStatus } from "./call-status.ts";
import { queryCallStatuses, queryGroupWaits, querySlotGrants } from "./holder-queries.ts";
import { queryTicketPositions } from "./limit-queries.ts";

/**
 * A stall requires that calls have waited this long, and that nothing has progressed in that time.
 */
export const STALL_THRESHOLD_MS = 300_000;
/** Most slot holders of one limit path that the stall search examines. */
export const EXAMINED_HOLDERS_MAX = 200;
/**
 * Most calls to examine. If none of them makes progress, the search assumes that the rest are
 * stalled too.
 */
const CALLS_MAX = 1_000;

/**
 * Returns the examined calls if all are stalled, or undefined if any makes progress. Rejects if a
 * partition does not respond.
 */
export async function findStalledCalls(
  partitions: InspectorClient,
  holders: readonly InvocationId[],
  nowMs: number,
): Promise<ReadonlyMap<InvocationId, CallStatus> | undefined> {
  const found = new Map<InvocationId, CallStatus>();
  const seen = new Set(holders);
  let isUnderPermit = false;
  for (let ids = holders; ids.length > 0 && found.size < CALLS_MAX;) {
    const calls = [...(await queryCallStatuses(partitions, { ids, isBrief: false })).values()];
    for (const call of calls) {
      isUnderPermit ||= call.holds.some(({ kind }) => kind === "permit");
      found.set(call.id, call);
    }
    if (calls.some((call) => moves(call, nowMs, isUnderPermit))) return undefined;
    const needs = calls.flatMap((call) => call.needs ?? []);
    const next = await callsBehind(partitions, needs.slice(0, CALLS_MAX), nowMs, isUnderPermit);
    if (next === undefined) return undefined;
    ids = [...new Set(next)].filter((id) => !seen.has(id)).slice(0, CALLS_MAX - found.size);
    for (const id of ids) seen.add(id);
  }
  return found;
}

/**
 * Returns true if a call is making progress. Sleeping counts as progress, since workflows sleep for
 * days on purpose. There are two exceptions: a long sleep under a permit, which is meant for one
 * step, and a timer beside other waits, which may just be their timeout.
 */
function moves(call: CallStatus, nowMs: number, isUnderPermit: boolean): boolean {
  const { progressMs = 0, wakesAtMs, needs = [] } = call;
  if (call.moves === true || nowMs - progressMs < STALL_THRESHOLD_MS) return true;
  if (wakesAtMs === undefined || needs.length > 0) return false;
  return !isUnderPermit || wakesAtMs - nowMs < STALL_THRESHOLD_MS;
}

/**
 * Returns the calls that must make progress to resolve these dependencies, or undefined if any
 * dependency will resolve with time alone.
 */
async function callsBehind(
  partitions: InspectorClient,
  needs: readonly CallDependency[],
  nowMs: number,
  isUnderPermit: boolean,
): Promise<readonly InvocationId[] | undefined> {
  const ids = needs.flatMap((need) => (need.kind === "call" ? need.id : []));
  const waiters = needs.filter((need) => need.kind === "group");
  for (const { runner, dueMs } of (await queryGroupWaits(partitions, waiters)).values()) {
    if (runner === undefined || dueMs !== undefined) return undefined;
    ids.push(runner);
  }
  const tickets = needs.flatMap((need) => (need.kind === "ticket" ? need.ticket : []));
  const positions = await queryTicketPositions(partitions, tickets);
  // Collect the limit paths whose slots the calls wait for. A call that is held back by slots
  // reserved for earlier calls (placeholders) waits for whichever prefix of its limit path is full.
  const wanted: (readonly string[])[] = [];
  for (const ticket of tickets) {
    const position = positions.get(ticketName(ticket));
    // Waiting for a budget to reset is like waiting for a timer: in a call that holds a permit, it
    // counts as progress only if the reset is due soon.
    if (isUnderPermit && Date.parse(position?.resets_at ?? "") - nowMs >= STALL_THRESHOLD_MS)
      continue;
    if (position?.held_in !== undefined) wanted.push(levelsOf(position.path));
    else if (position?.cause === "concurrency") wanted.push([position.path]);
    else return undefined;
  }
  const query = {
    levels: [...new Set(wanted.flat())],
    grantsMax: EXAMINED_HOLDERS_MAX,
    onlyFull: true,
  };
  const full = await querySlotGrants(partitions, query);
  if (!wanted.every((levels) => levels.some((level) => full.has(level)))) return undefined;
  for (const { grants, newestMs } of full.values()) {
    // Report no stall after a recent grant, or if no slot holder was found. The holders' rows may
    // lie behind a long queue; that limit's coordinator partition scans further, and reports the
    // stall itself.
    if (grants.length === 0 || nowMs - newestMs < STALL_THRESHOLD_MS) return undefined;
    ids.push(...grants.map(({ invocationId }) => invocationId));
  }
  return ids;
}
