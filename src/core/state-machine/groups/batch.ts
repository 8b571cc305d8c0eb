/**
 * Batches: joins the input lists of several calls for one run, and gives each call its part of the
 * result.
 */
import {
  BATCH_BYTES_MAX,
  BATCH_NEEDS_LIST_MESSAGE,
  type CallFlow,
  type CostAmounts,
  concatJsonLists,
  ENCRYPTED_KINDS,
  encryptedKindOf,
  failureOf,
  GROUP_RESULT_TYPE,
  type InvocationId,
  type InvocationRequest,
  type InvocationResult,
  NO_GROUP_OPTIONS,
  PRIORITIES,
  packEncryptedParts,
  splitJsonList,
  UNREADABLE_COST,
  unpackEncryptedParts,
} from "#core/model/index";
import { isTenantOfKeys } from "#core/model/security/tenant";
import { confiningTenantOf } from "#core/model/security/tenant-of-call";
import { acceptRequest } from "../accept-request.ts";
import type { InvocationEnding } from "../completion.ts";
import { limitLevelsWithRules } from "../flow-control/levels.ts";
import { scopeAndLimitPaths } from "../flow-control/ticket-plan.ts";
import { addUnits, unitCountOf } from "../flow-control/units.ts";
import { hasWaitsFeature } from "../flow-control/wait-rule.ts";
import { send, sendThroughOutbox } from "../messages.ts";
import type { Turn } from "../turn.ts";
import { type Group, type GroupMember, SHARED_COMPLETION_ID } from "./group-row.ts";
import { emptyGroup, sendResultToFollowers } from "./runs.ts";

export const BATCH_NEEDS_LIST_FAILURE = failureOf(400, BATCH_NEEDS_LIST_MESSAGE);
const NO_REQUESTER = { sink: undefined, submission: undefined };

/** Returns how full a batch of these calls would be, where 1 means full. */
export function batchFillOf(members: readonly GroupMember[], itemsMax: number): number {
  let items = 0;
  let bytes = 0;
  for (const { call } of members) {
    // A limit will refuse a call with an unreadable cost, so that call must not share a batch.
    if (call?.flow?.cost.some(([, count]) => count === UNREADABLE_COST)) return Infinity;
    items += call?.flow?.group?.items ?? 0;
    bytes += call?.payload.length ?? 0;
  }
  return Math.max(items / itemsMax, bytes / BATCH_BYTES_MAX);
}

/**
 * Splits calls, in order, into batches whose cost exceeds no rate or budget. A batch has the rights
 * of one caller, so that of a user without a scope has no calls of others.
 */
export function splitBatch(
  { state }: Turn,
  members: readonly GroupMember[],
): readonly GroupMember[][] {
  const rules = state.rules();
  // All calls of a batch have the same scope, limit key and limit, so use the first call's.
  const paths = hasWaitsFeature(state)
    ? scopeAndLimitPaths(rules, members[0]?.call as InvocationRequest)
    : [];
  const amounts = paths
    .flatMap((path) => limitLevelsWithRules(rules, path))
    .flatMap(({ limits }) => [...limits.rates, ...limits.budgets]);
  const batches: GroupMember[][] = [];
  let sum: CostAmounts = [];
  for (const member of members) {
    const cost = member.call?.flow?.cost ?? [];
    sum = addUnits(sum, cost);
    const last = batches.at(-1);
    const fits = amounts.every(({ unit, count }) => unitCountOf(sum, unit) <= count);
    if (last !== undefined && fits && tenantOfKeys(last[0]) === tenantOfKeys(member)) {
      last.push(member);
    } else {
      batches.push([member]);
      sum = cost;
    }
  }
  return batches;
}

function tenantOfKeys(member: GroupMember | undefined): string | undefined {
  const tenant = confiningTenantOf(member?.call?.flow);
  return isTenantOfKeys(tenant) ? tenant : undefined;
}

/** Starts one new invocation for a batch. All waiting calls then wait for its result. */
export function runBatch(
  turn: Turn,
  id: InvocationId,
  { service, waiting }: Pick<Group, "service" | "waiting">,
): void {
  const calls = waiting.map(({ call }) => call as InvocationRequest);
  const flows = calls.map(({ flow }) => flow as CallFlow);
  const parts = flows.map(({ group }) => group?.items ?? 0);
  const followers = waiting.map(({ id, ticket }) => ({ id, ticket }));
  turn.state.groups.put(id, {
    ...emptyGroup(service),
    runner: { id, ticket: 0 },
    followers,
    parts,
  });
  const lists = calls.map(({ payload }) => payload);
  const isEncrypted = lists.some((list) => encryptedKindOf(list) !== undefined);
  const payload = isEncrypted
    ? packEncryptedParts(ENCRYPTED_KINDS.joined, lists)
    : concatJsonLists(lists);
  const group = { ...NO_GROUP_OPTIONS, id, mode: "batch", items: undefined, parts } as const;
  const first = calls[0] as InvocationRequest;
  // A limit must not refuse a batch that contains an ingested record, such as a Kafka record.
  const { invokedBy, flow: own } = waiting.find(({ isRecord }) => isRecord)?.call ?? first;
  const flow = { ...flowOfAll(flows), group, refusable: own?.refusable && ("never" as const) };
  const request = { ...first, id, payload, flow, invokedBy };
  turn.state.invocations.markFresh(id);
  // If the batch is for one object key, queue it for that key immediately, so that no later call in
  // this log record overtakes it.
  if (waiting.some(({ isOfKey }) => isOfKey)) acceptRequest(turn, request, NO_REQUESTER);
  else send(turn, { kind: "invoke", request, sink: undefined });
}

/** A batch costs the sum of its calls' costs, and has the priority of its most urgent call. */
function flowOfAll(flows: readonly CallFlow[]): CallFlow {
  const cost = new Map<string, number>();
  for (const [unit, count] of flows.flatMap((flow) => flow.cost)) {
    cost.set(unit, Math.min((cost.get(unit) ?? 0) + count, Number.MAX_SAFE_INTEGER));
  }
  const priority = Math.min(...flows.map((flow) => flow.priority ?? PRIORITIES.usual));
  return {
    ...flows[0],
    // The input of a tenant's call confines the batch, also if a backend's call came first.
    tenant: flows.find(({ tenant }) => tenant !== undefined)?.tenant,
    cost: [...cost],
    priority: priority === PRIORITIES.usual ? undefined : priority,
  };
}

/** Splits a batch's result into one part for each call. Returns undefined if its shape is wrong. */
function divide(value: Uint8Array, parts: readonly number[]): readonly Uint8Array[] | undefined {
  // An encrypted result cannot be split here, so the leader has already packed it as the whole list
  // followed by each call's part.
  const values =
    unpackEncryptedParts(ENCRYPTED_KINDS.divided, value)?.slice(1) ?? splitJsonList(value, parts);
  return values?.length === parts.length ? values : undefined;
}

function wrongShape(id: InvocationId, parts: readonly number[]): InvocationResult {
  const items = parts.reduce((sum, length) => sum + length, 0);
  const message =
    `the handler of the batch ${id} must return nothing, ` +
    `or a JSON list with one item for each of its ${items} inputs (stet.batch)`;
  return { kind: "failure", failure: failureOf(500, message) };
}

/**
 * Turns the success of a batch into a failure if its result cannot be split. The batch then fails
 * like its calls, so that operators can find it.
 */
export function checkBatchResult({ state }: Turn, ending: InvocationEnding): InvocationEnding {
  const { id, status, result } = ending;
  const parts = status.metadata.flow?.group?.parts ?? [];
  if (parts.length === 0 || result.kind !== "success" || !hasWaitsFeature(state)) return ending;
  return divide(result.value, parts) ? ending : { ...ending, result: wrongShape(id, parts) };
}

/** Sends each call of a batch its part of the list that the handler has returned. */
export function sendBatchResultParts(
  turn: Turn,
  id: InvocationId,
  group: Group,
  value: Uint8Array,
): void {
  const { followers, parts } = group;
  const values = divide(value, parts);
  if (values === undefined) {
    sendResultToFollowers(turn, id, group, { result: wrongShape(id, parts), hasRun: true });
    return;
  }
  const runId = hasWaitsFeature(turn.state) ? id : undefined;
  for (const [index, { id: targetId, ticket: incarnation }] of followers.entries()) {
    // Copy the part, since retaining a view would keep the whole result in memory.
    const result = { kind: "success", value: new Uint8Array(values[index] as Uint8Array) } as const;
    const to = {
      targetId,
      incarnation,
      completionId: SHARED_COMPLETION_ID,
      notificationType: GROUP_RESULT_TYPE,
    };
    sendThroughOutbox(turn, { kind: "complete", ...to, result, runId });
  }
}
