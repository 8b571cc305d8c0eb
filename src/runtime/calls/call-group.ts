/** The group of a call, which must be read before its contents are encrypted. */
import { CallValues } from "#core/model/call-template";
import type { HandlerFlow } from "#core/model/flow-metadata";
import {
  type CallFlow,
  groupIdOf,
  type InvocationRequest,
  isWorkflowRun,
  NO_LIST_PROBLEM,
} from "#core/model/index";

/** What decides which group a call is in. */
export type GroupedCall = Pick<InvocationRequest, "target" | "limitKey" | "headers" | "payload">;

/** The lists are joined as bytes, so no invalid byte and no mark of the byte order may pass. */
const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Adds the group to what `findFlow` has found, if the handler combines calls. */
export function withGroup(
  flow: CallFlow | undefined,
  declared: HandlerFlow | undefined,
  { target, limitKey, headers, payload }: GroupedCall,
): CallFlow | undefined {
  if (flow === undefined || declared?.group === undefined) return flow;
  const { policy, name } = declared.group;
  const values = new CallValues({ key: target.key, headers, payload });
  // Field by field: "{$.a}{$.b}" must not make one group of "1", "23" and "12", "3".
  const fields = name?.map((part) => (typeof part === "string" ? part : values.read(part)));
  if (policy.mode === "batch") {
    // One invocation runs them all, and it has one key and counts against one limit.
    const id = groupIdOf(target, ["batch", fields, flow.limit, limitKey]);
    return { ...flow, group: { ...policy, id, items: lengthOf(payload), parts: [] } };
  }
  const key = name === undefined && !isWorkflowRun(target) ? target.key : undefined;
  const kind = policy.mode === "debounce" ? "debounce" : "singleton";
  const id = groupIdOf({ ...target, key }, [kind, fields]);
  return { ...flow, group: { ...policy, id, items: undefined, parts: [] } };
}

/** Why the group will refuse a call. Only a caller that waits would hear that from the group. */
export function findGroupProblem(flow: CallFlow | undefined): string | undefined {
  const isNoList = flow?.group?.mode === "batch" && flow.group.items === undefined;
  return isNoList ? NO_LIST_PROBLEM : undefined;
}

function lengthOf(payload: Uint8Array): number | undefined {
  try {
    const value: unknown = JSON.parse(strict.decode(payload));
    return Array.isArray(value) ? value.length : undefined;
  } catch {
    return undefined;
  }
}
