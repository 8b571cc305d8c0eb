/**
 * Determines the call group (debounce, batch or singleton) of a call. This must happen before the
 * call's contents are encrypted.
 */
import {
  type CallTemplate,
  readTemplateField,
  type TemplateInput,
} from "#core/model/flow/call-template";
import {
  BATCH_BYTES_MAX,
  BATCH_NEEDS_LIST_MESSAGE,
  type CallGroup,
  groupIdOf,
  type InvocationRequest,
  isExclusive,
  isWorkflowRun,
} from "#core/model/index";
import { countJsonItems } from "#core/model/json/json-scan";
import { identityOfTenant, isTenantOfKeys } from "#core/model/security/tenant";
import {
  allowedKeyPatterns,
  type TokenRestrictions,
} from "#security/permissions/token-restrictions";
import type { HandlerFlowContext, ParsedCallFlow, TemplateFailureReporter } from "./call-flow.ts";

/** The fields of a call that determine its call group (debounce, batch or singleton). */
export type CallGroupInputs = Pick<
  InvocationRequest,
  "target" | "limitKey" | "headers" | "payload"
> &
  Pick<TemplateInput, "sentJson"> & {
    /** The restrictions of the caller's token. Calls from handlers and schedules have none. */
    readonly tokenLimits?: TokenRestrictions | undefined;
    /** Identifies the end user for whom the call is made. */
    readonly user?: string | undefined;
    /** The tenant to which the call is confined; see `CallFlow.tenant`. */
    readonly tenant?: string | undefined;
  };

/**
 * A UTF-8 decoder that rejects invalid bytes and keeps a byte order mark, so that JSON parsing
 * fails on either. A batch concatenates its calls' JSON lists as bytes, so each must be clean.
 */
const strict = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/**
 * Adds the call group (debounce, batch or singleton) to a call's flow control, if the handler
 * declares one. If the template for the group's name finds no value, the call runs alone, so that
 * unrelated callers do not share a result.
 */
export function withCallGroup(
  found: ParsedCallFlow,
  source: Pick<HandlerFlowContext, "flow" | "resolved" | "reportUnreadable" | "allowsWaits">,
  call: CallGroupInputs,
): ParsedCallFlow {
  if (source.flow?.group === undefined) return found;
  const {
    target,
    limitKey,
    headers,
    payload,
    sentJson,
    tokenLimits,
    user: caller,
    tenant = "",
  } = call;
  const { policy, name } = source.flow.group;
  const isBatch = policy.mode === "batch";
  const items = isBatch ? lengthOf(payload) : undefined;
  // Refuse a batch call whose input is not a JSON list. The batch would refuse it later, but only a
  // waiting caller would see that.
  const problem =
    found.problem ?? (isBatch && items === undefined ? BATCH_NEEDS_LIST_MESSAGE : undefined);
  const hasKey = name?.some((part) => typeof part !== "string" && part.kind === "key") === true;
  // Whether the call group is confined to the call's object key. A singleton with a name template
  // never is: its group id must stay as in data format 5, since a call from then may still be
  // running.
  const staysInKey = isBatch || name === undefined || (hasKey && policy.mode === "debounce");
  const isOfKey = (staysInKey && isExclusive(target) && source.allowsWaits()) || undefined;
  const key = isOfKey || (name === undefined && !isWorkflowRun(target)) ? target.key : undefined;
  const kind = policy.mode === "debounce" ? "debounce" : "singleton";
  // Calls in a group share results or cancel each other, except in mode `refuse`. To keep that from
  // crossing a token's restriction to certain object keys, group such a caller only with callers
  // that have the same restriction.
  const spansKeys = key !== target.key && !hasKey && policy.mode !== "refuse";
  const keys = spansKeys ? allowedKeyPatterns(tokenLimits, target) : undefined;
  // End users share a group only within an object. In any other group, one user would get the
  // result of another's input, or run under another's name.
  const isInObject = target.key !== undefined && (isBatch || key === target.key || hasKey);
  const isOfUser = caller !== undefined && !isInObject && policy.mode !== "refuse";
  // The user's next call may come from a handler, which has no token. So `user` includes the keys.
  const user = isOfUser ? caller + (keys ? groupIdOf({ ...target, key }, keys) : "") : undefined;
  const owner = user ?? (isBatch ? undefined : keys);
  // Outside its scope, a tenant's call is grouped only with that tenant's, for the same reason.
  const isApart = isTenantOfKeys(tenant) ? !isInObject && owner === undefined : tenant !== "";
  const isOutside = isApart && target.scope === undefined && !source.resolved?.isShared;
  const owners = [
    ...(owner === undefined ? [] : [owner]),
    ...(isOutside && policy.mode !== "refuse" ? [`@${identityOfTenant(tenant)}`] : []),
  ];
  const flow = user === undefined ? found.flow : { ...found.flow, user };
  const input = { key: target.key, scope: target.scope, headers, payload, sentJson };
  const fields = name && readName(name, input, source.reportUnreadable);
  if (name !== undefined && fields === undefined) return { flow, problem };
  // Include the object key and the limit in a batch's group id, since a batch runs as one
  // invocation, which can have only one key and one limit.
  const id = isBatch
    ? groupIdOf(target, ["batch", fields, found.flow.limit, limitKey, ...owners])
    : groupIdOf({ ...target, key }, [kind, fields, ...owners]);
  const group: CallGroup = { ...policy, id, items, parts: [], isOfKey };
  return { flow: { ...flow, group }, problem };
}

/**
 * Evaluates the template for a call group's name, or returns undefined if a value is missing. The
 * parts stay separate: joined, "1", "23" and "12", "3" would name the same group.
 */
function readName(
  name: CallTemplate,
  call: TemplateInput,
  report: TemplateFailureReporter,
): readonly string[] | undefined {
  const parts = name.map((part) =>
    typeof part === "string" ? part : readTemplateField(part, call, "if-sent"),
  );
  const problem = parts.find((part) => typeof part !== "string")?.problem;
  if (problem === undefined) return parts as string[];
  report("group", `${problem}, so such calls run alone`);
  return undefined;
}

/**
 * Returns the number of items in a JSON list, or undefined if the payload is not a list. A payload
 * so large that it gets a batch of its own is not fully validated, since it cannot corrupt other
 * calls' input.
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
