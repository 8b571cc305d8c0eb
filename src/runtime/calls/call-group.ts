/** Reads the group of a call. This must happen before its contents are encrypted. */
import { readField, type Template, type TemplateInput } from "#core/model/flow/call-template";
import {
  BATCH_BYTES_MAX,
  type CallGroup,
  groupIdOf,
  type InvocationRequest,
  isExclusive,
  isWorkflowRun,
  NO_LIST_PROBLEM,
} from "#core/model/index";
import { countJsonItems } from "#core/model/json/json-scan";
import { keysWithin, type TokenRestrictions } from "#security/permissions/token-restrictions";
import type { CallFlowResult, FlowSource, ReportUnreadable } from "./call-flow.ts";

/** The parts of a call that decide which group it is in. */
export type GroupedCall = Pick<InvocationRequest, "target" | "limitKey" | "headers" | "payload"> & {
  /** The restrictions of the caller's token. Calls from handlers and schedules have none. */
  readonly tokenLimits?: TokenRestrictions | undefined;
};

/**
 * A batch joins its JSON lists as bytes, so invalid UTF-8 and byte order marks must be rejected.
 */
const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Adds the group to the result of `findFlow`, if the handler combines calls. A call that lacks a
 * value for the group's name gets no group and runs alone. Otherwise unrelated callers would share
 * a result.
 */
export function withGroup(
  found: CallFlowResult,
  source: Pick<FlowSource, "flow" | "reportUnreadable" | "allowsWaits">,
  { target, limitKey, headers, payload, tokenLimits }: GroupedCall,
): CallFlowResult {
  if (source.flow?.group === undefined) return found;
  const { policy, name } = source.flow.group;
  const isBatch = policy.mode === "batch";
  const items = isBatch ? lengthOf(payload) : undefined;
  // The group would refuse such a call too, but only a waiting caller would see that refusal.
  const problem = found.problem ?? (isBatch && items === undefined ? NO_LIST_PROBLEM : undefined);
  const input = { key: target.key, scope: target.scope, headers, payload };
  const fields = name && readName(name, input, source.reportUnreadable);
  if (name !== undefined && fields === undefined) return { flow: found.flow, problem };
  const hasKey = name?.some((part) => typeof part !== "string" && part.kind === "key") === true;
  // A named singleton keeps the group id that it had in format 5, since its call may run forever.
  const staysInKey = isBatch || name === undefined || (hasKey && policy.mode === "debounce");
  const isOfKey = (staysInKey && isExclusive(target) && source.allowsWaits()) || undefined;
  const key = isOfKey || (name === undefined && !isWorkflowRun(target)) ? target.key : undefined;
  const kind = policy.mode === "debounce" ? "debounce" : "singleton";
  // The calls of a group get each other's results and cancel each other, except in mode `refuse`.
  // So if a group spans keys, a token that is restricted to some keys shares it only with tokens
  // for the same keys.
  const spansKeys = key !== target.key && !hasKey && policy.mode !== "refuse";
  const keys = spansKeys ? keysWithin(tokenLimits, target) : undefined;
  // One invocation runs a whole batch, and it has one key and counts against one limit.
  const id = isBatch
    ? groupIdOf(target, ["batch", fields, found.flow.limit, limitKey])
    : groupIdOf({ ...target, key }, keys ? [kind, fields, keys] : [kind, fields]);
  const group: CallGroup = { ...policy, id, items, parts: [], isOfKey };
  return { flow: { ...found.flow, group }, problem };
}

/**
 * Returns the parts unjoined, or "{$.a}{$.b}" would put "1", "23" and "12", "3" in the same group.
 */
function readName(
  name: Template,
  call: TemplateInput,
  report: ReportUnreadable,
): readonly string[] | undefined {
  const parts = name.map((part) => (typeof part === "string" ? part : readField(part, call)));
  const problem = parts.find((part) => typeof part !== "string")?.problem;
  if (problem === undefined) return parts as string[];
  report("group", `${problem}, so such calls run alone`);
  return undefined;
}

/**
 * Returns the length of a JSON list. A list that is too large to share a batch cannot corrupt other
 * calls' input, so it is only scanned, not parsed.
 */
function lengthOf(payload: Uint8Array): number | undefined {
  if (payload.length > BATCH_BYTES_MAX) return countJsonItems(payload);
  try {
    const value: unknown = JSON.parse(strict.decode(payload));
    return Array.isArray(value) ? value.length : undefined;
  } catch {
    return undefined;
  }
}
