/**
 * Restores the order of one source's records at the coordinator of their group.
 *
 * Records are spread over the partitions by their ids, so their messages reach the coordinator in
 * any order. Each record therefore names the offset of the group's previous record, and the
 * coordinator holds it back until that predecessor has joined. A duplicate record does not join,
 * but still fills its position. While a source is sending, the coordinator keeps this state in a
 * row beside the group's row.
 */
import {
  type InvocationId,
  type InvocationRequest,
  SOURCE_ORDER_LIMITS,
  type SourceRecordPosition,
} from "#core/model/index";
import { send } from "../messages.ts";
import type { Turn } from "../turn.ts";
import { joinGroup } from "./coordinator.ts";
import type { Group, GroupJoinRequest, GroupMember, SourceOrderState } from "./group-row.ts";
import { emptyGroup, sendGroupInstruction, sourceOrderRowId } from "./runs.ts";
import { setGroupTimer } from "./window.ts";

/**
 * The most sources that one call group tracks. Beyond this and the two bounds below, the
 * coordinator lets records join out of order.
 */
const SOURCES_MAX = 1_024;
const HELD_MAX = 2 * SOURCE_ORDER_LIMITS.callsMax;
const HELD_BYTES_MAX = 2 * SOURCE_ORDER_LIMITS.bytesMax;
const NEWEST_WINS: readonly string[] = ["debounce", "next", "replace"];
const CANCEL = { order: "cancel" } as const;

/**
 * Tells a call group that an ingested record was a duplicate, so that the group does not wait for
 * it.
 */
export function skipDuplicateRecord(turn: Turn, { id, target, flow }: InvocationRequest): void {
  const group = flow?.group;
  if (group?.position === undefined) return;
  const { service, handler } = target;
  const to = { kind: "join-group", targetId: group.id, service, handler } as const;
  send(turn, { ...to, group, member: { id, ticket: 0 }, isRepeat: true });
}

/** Lets a call join its group, now or as soon as the previous record of its source has joined. */
export function joinGroupInSourceOrder(turn: Turn, message: GroupJoinRequest): void {
  const { position } = message.group;
  if (position === undefined) {
    joinGroup(turn, message);
    return;
  }
  const rowId = sourceOrderRowId(message.targetId);
  const row = turn.state.groups.get(rowId);
  if (row === undefined) setGroupTimer(turn, rowId, turn.nowMs + SOURCE_ORDER_LIMITS.waitMs);
  const others = (row?.sources ?? []).filter(({ name }) => name !== position.source);
  const known = row?.sources?.find(({ name }) => name === position.source);
  const { chainMs = 0, sinceMs = 0, held = [] } = known ?? {};
  const index = held.findLastIndex((each) => positionOf(each).offset <= position.offset) + 1;
  const source: SourceOrderState = {
    name: position.source,
    chainMs: Math.max(chainMs, position.chainMs),
    last: position.chainMs > chainMs ? undefined : known?.last,
    sinceMs: Math.min(turn.nowMs, held.length > 0 ? sinceMs : turn.nowMs),
    held: held.toSpliced(index, 0, { ...message, heldAtMs: turn.nowMs }),
  };
  const isForced = isOverfull([source, ...others], message);
  // If the new record must wait for its predecessor, it cannot unblock any other held record, so
  // skip the scan of those.
  const isWaiting = !isForced && awaitsPredecessor(position, source.last);
  const sources = [...others, isWaiting ? source : advance(turn, source, isForced)];
  if (sources.length > SOURCES_MAX) advance(turn, sources.shift() as SourceOrderState, true);
  turn.state.groups.put(rowId, { ...emptyGroup(message.service), sources });
}

/** Stops waiting for overdue records, and removes idle sources. */
export function expireRecordOrderWaits(turn: Turn, rowId: InvocationId, row: Group): void {
  const sources = (row.sources ?? []).flatMap((source) => {
    if (turn.nowMs < source.sinceMs + SOURCE_ORDER_LIMITS.waitMs) return source;
    return source.held.length === 0 ? [] : advance(turn, source, true);
  });
  if (sources.length === 0) {
    turn.state.groups.delete(rowId);
    return;
  }
  turn.state.groups.put(rowId, { ...row, sources });
  setGroupTimer(
    turn,
    rowId,
    Math.min(...sources.map(({ sinceMs }) => sinceMs)) + SOURCE_ORDER_LIMITS.waitMs,
  );
}

/**
 * Handles a call that ended while it was held back for an earlier record. The call will not join
 * its group, but keeps its position so that later records can follow.
 */
export function dropHeldBackCall(
  turn: Turn,
  groupId: InvocationId,
  { id, ticket }: GroupMember,
): void {
  const rowId = sourceOrderRowId(groupId);
  const row = turn.state.groups.get(rowId);
  const isOwn = ({ member }: GroupJoinRequest) => member.id === id && member.ticket === ticket;
  if (!row?.sources?.some(({ held }) => held.some(isOwn))) return;
  const drop = (each: GroupJoinRequest): GroupJoinRequest =>
    isOwn(each) ? { ...each, isRepeat: true } : each;
  const sources = row.sources.map((source) => ({ ...source, held: source.held.map(drop) }));
  turn.state.groups.put(rowId, { ...row, sources });
}

/**
 * Lets the calls that were held back for ordering join their group, up to the last call whose
 * predecessor has joined. With `isForced`, all of them join.
 */
function advance(turn: Turn, source: SourceOrderState, isForced: boolean): SourceOrderState {
  let { last } = source;
  let count = 0;
  for (let index = 0; index < source.held.length; index++) {
    const position = positionOf(source.held[index] as GroupJoinRequest);
    if (!isForced && awaitsPredecessor(position, last)) continue;
    if (position.offset > (last?.offset ?? -1)) last = position;
    count = index + 1;
  }
  for (const message of source.held.slice(0, count)) {
    if (message.isRepeat === true) continue;
    if (isOutdated(message, source))
      sendGroupInstruction(turn, message.targetId, message.member, CANCEL);
    else joinGroup(turn, message);
  }
  const held = source.held.slice(count);
  let sinceMs = turn.nowMs;
  for (const { heldAtMs = 0 } of held) sinceMs = Math.min(sinceMs, heldAtMs);
  return { ...source, last, sinceMs, held };
}

function awaitsPredecessor(
  { previous = -1 }: SourceRecordPosition,
  last: SourceRecordPosition | undefined,
): boolean {
  return previous > (last?.offset ?? -1);
}

/**
 * Returns whether a late record is older than one that has already joined, in a group where the
 * newest call wins. It must not replace the newer call. The send time is compared too, since two
 * producers with the same name may use any offsets.
 */
function isOutdated(message: GroupJoinRequest, { last }: SourceOrderState): boolean {
  const { offset, sentMs } = positionOf(message);
  const isOlder = last !== undefined && offset < last.offset && sentMs <= last.sentMs;
  return isOlder && NEWEST_WINS.includes(message.group.mode);
}

/**
 * Returns whether the records that are held back for ordering, including the new record `added`,
 * exceed the limit on their count or bytes.
 */
function isOverfull(sources: readonly SourceOrderState[], added: GroupJoinRequest): boolean {
  let [count, bytes] = [0, 0];
  for (const { held } of sources) {
    count += held.length;
    // Count bytes only for a batch: the held records of other groups carry no payload.
    if (added.member.call === undefined) continue;
    for (const { member } of held) bytes += member.call?.payload.length ?? 0;
  }
  return count > HELD_MAX || bytes > HELD_BYTES_MAX;
}

function positionOf({ group }: GroupJoinRequest): SourceRecordPosition {
  return group.position as SourceRecordPosition;
}
